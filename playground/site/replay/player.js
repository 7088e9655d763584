// The moment that the page shows, and how it moves through a recording or a live run.

/** A speed is a multiple of real time, or a time for each step. */
export const SPEEDS = {
  '1/100': { factor: 0.01 },
  '1/50': { factor: 0.02 },
  '1/20': { factor: 0.05 },
  '1/10': { factor: 0.1 },
  '1/4': { factor: 0.25 },
  '1×': { factor: 1 },
  '10×': { factor: 10 },
  slow: { stepMs: 1600 },
  normal: { stepMs: 600 },
  fast: { stepMs: 60 },
};
// After a longer time without a frame, as in a hidden tab, the run goes on where it was.
const MAX_FRAME_MS = 100;
// The simulator never gets more work at once, so that it soon answers the next action.
const MAX_ADVANCE_US = 200_000;
// A live run with nothing but heartbeats has no next step. The search for it ends after this time.
const MAX_SEARCH_US = 1_000_000;
// A lesson plays faster while there are only heartbeats within this time, which is longer than a message takes.
const QUIET_US = 15_000;
const QUIET_HASTE = 4;

export class Player {
  step = 0;
  /** Undefined if the recording has no times. */
  timeUs;
  /** The latest time that was shown, or with which the run was opened. */
  reachedUs = 0;
  isPlaying = false;
  skipsRoutine = true;
  /** Whether the visitor has asked for this very step, and not for a time. */
  isAtStep = false;
  #recording;
  #listeners;
  #isHeld = false;
  #moves = new AbortController();
  #queue = Promise.resolve();
  #taskCount = 0;
  #frameRequest = 0;
  #sinceStepMs = 0;

  /** Show a `recording` or a `live` run. `onChange()` is called after each change, `onPlay()` and `onError(error)` before it. */
  constructor({ recording, live }, listeners) {
    this.#recording = recording;
    this.#listeners = listeners;
    this.live = live;
    this.speed = live ? (live.lesson ? '1/50' : '1/20') : 'normal';
    this.reachedUs = live?.endUs ?? 0;
    if (live) this.#showTime(live.atUs);
    else this.#showStep(0);
  }

  get recording() { return this.live?.recording ?? this.#recording; }
  get captions() { return this.live?.captions ?? []; }
  /** The step of the large sentence. Unless the visitor goes step by step, it stays until something else matters. */
  get toldStep() { return this.isAtStep ? this.step : this.recording.lastNewsAt(this.step); }
  /** What the drawings need. */
  get moment() { return { recording: this.recording, step: this.step, timeUs: this.timeUs, toldStep: this.toldStep }; }
  get isBusy() { return this.#taskCount > 0; }
  get #lastStep() { return this.recording.steps.length - 1; }
  /** A lesson starts with its first caption. */
  get start() { return this.captions[0] ?? { step: 0, timeUs: this.recording.steps[0].time_us }; }
  get isAtStart() { return !this.#isAfter(this.start); }
  get isAtEnd() { return this.step === this.#lastStep && (!this.live || (this.live.isOver && this.timeUs === this.live.endUs)); }
  /** The number of the last caption that was reached, or -1. */
  get captionIndex() { return this.captions.findLastIndex(({ step, timeUs }) => step <= this.step && timeUs <= this.timeUs); }

  /** Let the time stand still at the picture that is shown, for example for a menu; or let it go on. */
  hold(isHeld) {
    this.#isHeld = isHeld;
    if (isHeld) this.#dropMoves();
  }

  /** Forget the moves that are not shown yet. In a quiet cluster, each of them simulates a whole second. */
  #dropMoves() {
    this.#moves.abort();
    this.#moves = new AbortController();
  }

  /** Change some of the fields above. */
  set(fields) {
    Object.assign(this, fields);
    this.#listeners.onChange();
  }

  #isAfter({ step, timeUs }) { return this.step > step || this.timeUs > timeUs; }

  #show({ step, timeUs }, isAtStep = false) {
    Object.assign(this, { step, timeUs, isAtStep, reachedUs: Math.max(this.reachedUs, timeUs ?? 0) });
    if (this.isAtStart) Object.assign(this, { step: this.start.step, timeUs: this.start.timeUs });
  }

  #showTime(timeUs) { this.#show({ step: this.recording.stepAt(timeUs), timeUs }); }

  #showStep(wanted) {
    const step = Math.max(0, Math.min(wanted, this.#lastStep));
    this.#show({ step, timeUs: this.recording.steps[step].time_us }, true);
  }

  /** Do a task after all earlier ones, so that each begins at the moment at which the last one ended. */
  #enqueue(task) {
    this.#taskCount++;
    this.#queue = this.#queue.then(task).catch((error) => {
      this.isPlaying = false;
      this.#listeners.onError(error);
    }).then(() => {
      this.#taskCount--;
      this.#listeners.onChange();
    }).catch(reportError);
    return this.#queue;
  }

  // --- jumps -------------------------------------------------------------------------------------

  goToStep(step) { this.#enqueue(() => this.#showStep(step)); }
  goToTime(timeUs) { this.#enqueue(() => this.#showTime(Math.min(timeUs, this.reachedUs))); }
  goToEnd() { this.#enqueue(() => (this.live ? this.#showTime(this.reachedUs) : this.#showStep(Infinity))); }

  /** Pause, and go to the next step in this direction (1 or -1) that is not skipped. */
  move(direction) {
    this.isPlaying = false;
    const { signal } = this.#moves;
    this.#enqueue(() => this.#move(direction, signal));
    this.#listeners.onChange();
  }

  async #move(direction, signal) {
    if (signal.aborted) return;
    const isWanted = (step) => !(this.skipsRoutine && this.recording.isRoutine(step));
    if (direction > 0) {
      await this.#seek(isWanted, signal);
      return;
    }
    const { time_us: timeUs, action } = this.recording.steps[this.step];
    if (action && timeUs === this.timeUs) {
      this.#show({ step: this.step - 1, timeUs }); // the moment that the visitor saw before the action
      return;
    }
    let step = this.timeUs > timeUs ? this.step : this.step - 1;
    while (step > 0 && !isWanted(step)) step--;
    this.#showStep(step);
  }

  /** Go to the next step that is wanted, or as far as the search went. */
  async #seek(isWanted, signal) {
    const { live } = this;
    const limitUs = Math.max(this.timeUs + MAX_SEARCH_US, live?.endUs);
    let step = this.step + 1;
    for (; ; step++) {
      while (live && step > this.#lastStep && !live.isOver && live.endUs < limitUs) {
        await live.step();
        if (signal.aborted) return;
      }
      if (step > this.#lastStep || isWanted(step)) break;
    }
    if (live && step > this.#lastStep) this.#showTime(live.endUs);
    else this.#showStep(step);
  }

  // --- lessons and actions -----------------------------------------------------------------------

  /** Play to the next caption. If it plays already, jump there. */
  nextCaption() {
    if (this.isPlaying) this.#goToCaption(() => this.captions[this.captionIndex + 1]);
    else this.play();
  }

  previousCaption() { this.#goToCaption(() => this.captions.findLast((caption) => this.#isAfter(caption))); }

  #goToCaption(find) {
    this.isPlaying = false;
    const caption = find();
    this.#enqueue(() => caption && this.#show(caption));
  }

  /** Act at the moment that is shown. The promise tells whether the simulator has accepted the action. */
  async act(text) {
    let isAccepted = false;
    this.#dropMoves();
    const done = this.#enqueue(async () => {
      await this.live.act(text, this.moment);
      this.reachedUs = this.live.endUs;
      this.#showTime(this.live.endUs);
      isAccepted = true;
    });
    this.#listeners.onChange();
    await done;
    return isAccepted;
  }

  // --- playing -----------------------------------------------------------------------------------

  play() {
    this.#listeners.onPlay();
    if (this.isAtEnd) this.goToStep(0);
    this.isPlaying = true;
    let lastMs;
    const onFrame = (nowMs) => {
      if (!this.isPlaying) return;
      this.#frameRequest = requestAnimationFrame(onFrame);
      if (this.isBusy) return;
      const passedMs = Math.min(nowMs - (lastMs ?? nowMs), MAX_FRAME_MS);
      lastMs = nowMs;
      if (!this.#isHeld) this.#enqueue(() => this.#advance(passedMs));
    };
    cancelAnimationFrame(this.#frameRequest);
    this.#frameRequest = requestAnimationFrame(onFrame);
    this.#listeners.onChange();
  }

  pause() { this.set({ isPlaying: false }); }

  /** Pause, and wait until the simulator has no more work from this player. */
  stop() {
    this.pause();
    this.#dropMoves();
    return this.#queue;
  }

  toggle() {
    if (this.isPlaying) this.pause();
    else this.play();
  }

  /** Whether only heartbeats are near, and not this caption. */
  #isQuiet(caption) {
    const { recording, timeUs } = this;
    for (let step = recording.stepAt(timeUs + QUIET_US); step > recording.stepAt(timeUs - QUIET_US); step--) {
      if (!recording.isRoutine(step)) return false;
    }
    return caption.timeUs > timeUs + QUIET_US;
  }

  /** The simulator does not run ahead of the picture: an action would then make it start again from the seed. */
  async #advance(passedMs) {
    const { factor, stepMs } = SPEEDS[this.speed];
    const caption = this.captions[this.captionIndex + 1];
    if (factor) {
      const haste = caption && this.skipsRoutine && this.#isQuiet(caption) ? QUIET_HASTE : 1;
      const timeUs = this.timeUs + Math.min(Math.round(passedMs * 1000 * factor * haste), MAX_ADVANCE_US);
      if (!caption) await this.live?.runTo(timeUs); // a lesson has been run to its end
      this.#showTime(Math.min(timeUs, this.live?.endUs ?? this.recording.steps.at(-1).time_us));
    } else if ((this.#sinceStepMs += passedMs) >= stepMs) {
      this.#sinceStepMs = 0;
      await this.#move(1, this.#moves.signal);
    }
    const isAtCaption = caption && this.captions[this.captionIndex + 1] !== caption;
    if (isAtCaption) this.#show(caption);
    if (isAtCaption || this.isAtEnd) this.isPlaying = false;
  }
}
