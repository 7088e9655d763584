// The page's copy of the run in the simulator: a recording that grows, and the captions of its lesson.
import { Recording } from './recording.js';

export class LiveRun {
  /** How far the simulator is, the hash of its trace so far, and whether it can go no further. */
  endUs = 0;
  hash = '';
  isOver = false;
  /** The lesson that the visitor has left with an action: one of `lessons`, with `timeUs` of the caption to go back to. */
  leftLesson = null;
  /** Whether the visitor has left the lesson for its `task`. */
  isTask = false;
  #simulator;

  /** Begin the run that the fragment of an address describes. */
  static async open(simulator, fragment) {
    const answer = await simulator.ask({ open: fragment });
    // The simulator's own link is complete, and in the usual form.
    const { link } = await simulator.ask({ link: 0 });
    return new LiveRun(simulator, new URLSearchParams(link), answer);
  }

  constructor(simulator, link, answer) {
    this.#simulator = simulator;
    this.recording = new Recording(answer.recording);
    this.atUs = answer.at_us;
    this.notice = answer.notice ?? '';
    this.seed = answer.seed;
    this.lessons = answer.lessons;
    this.task = answer.task;
    this.lesson = this.lessons.find(({ name }) => name === answer.lesson) ?? null;
    this.captions = answer.captions.map(([timeUs, text]) => ({ timeUs, step: this.recording.stepAt(timeUs), text }));
    this.isTask = link.has('task');
    if (link.has('left')) this.#leaveLesson(Number(link.get('left')));
    this.#take(answer);
  }

  #leaveLesson(leftUs) {
    if (!this.lesson) return;
    const caption = this.captions.findLast(({ timeUs }) => timeUs <= leftUs);
    const leftLesson = { ...this.lesson, timeUs: this.isTask ? this.task.lesson_end_us : caption?.timeUs };
    Object.assign(this, { leftLesson, lesson: null, captions: [] });
  }

  #take({ steps = [], end_us: endUs, hash, is_over: isOver }) {
    this.recording.append(steps);
    Object.assign(this, { endUs, hash, isOver });
  }

  /** Go on to this time, if the run has not come so far. */
  async runTo(timeUs) {
    if (timeUs > this.endUs && !this.isOver) this.#take(await this.#simulator.ask({ run: timeUs }));
  }

  /** Go on to the next time at which something happens. */
  async step() { this.#take(await this.#simulator.ask({ step: true })); }

  /** Act at this moment. What came after it is dropped, and so is the lesson. */
  async act(text, { step, timeUs }) {
    const answer = await this.#simulator.ask({ act: text, at_us: timeUs, action_count: this.recording.actionsAt(step).length });
    this.recording = this.recording.firstSteps(answer.keep);
    this.#leaveLesson(timeUs);
    this.#take(answer);
  }

  /** Return the fragment of an address that shows this run at this time. */
  async link(timeUs) { return (await this.#simulator.ask({ link: timeUs })).link; }
}
