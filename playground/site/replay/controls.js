// The controls of time: the slider with the leaders and faults, and the buttons.
import { html } from '../static/vendor/lit-html.js';
import { SPEEDS } from './player.js';

const LANDMARKS = { election: 'Next election', commit: 'Next commit', fault: 'Next fault', violation: 'Violation' };
const MAX_MARKS = 500;
// The slider of a live run grows in these steps, so that it does not change in each frame.
const SLIDER_GROWTH_US = 1_000_000;

export const seconds = (timeUs, digits) => `${(timeUs / 1e6).toFixed(digits)} s`;

function placeInTime({ recording, step, timeUs, live, isAtStep }) {
  const delayUs = isAtStep && recording.delayUs(step);
  return [
    live ? '' : `Step ${step} of ${recording.steps.length - 1}`,
    timeUs === undefined ? '' : `at ${seconds(timeUs, 6)}`,
    delayUs > 0 ? `the message took ${(delayUs / 1000).toLocaleString('en', { maximumSignificantDigits: 3 })} ms` : '',
  ].filter(Boolean).join(', ');
}

/** The slider counts the steps of a recording, and the microseconds of a live run. `of(step)` is the place of a step. */
function scaleOf(player) {
  const { recording: { steps }, live, reachedUs } = player;
  if (!live) return { min: 0, max: steps.length - 1, value: player.step, of: (step) => Math.min(step, steps.length - 1), go: (step) => player.goToStep(step) };
  return {
    min: player.start.timeUs,
    max: live.lesson || live.isOver ? reachedUs : (Math.floor(reachedUs / SLIDER_GROWTH_US) + 1) * SLIDER_GROWTH_US,
    value: player.timeUs,
    of: (step) => Math.max(player.start.timeUs, steps[step]?.time_us ?? reachedUs),
    go: (timeUs) => player.goToTime(timeUs),
  };
}

/** A bar for each term with a leader, and a mark for each fault. They lie over the slider's range. */
function leadersView({ recording }, { min, max, of }) {
  const percent = (length) => `${((100 * length) / Math.max(1, max - min)).toFixed(2)}%`;
  const bar = (from, to) => `left:${percent(of(from) - min)};width:${percent(of(to) - of(from))}`;
  return html`<div class="leaders" aria-hidden="true"><b .style=${bar(0, Infinity)}></b>
    ${recording.leaders.filter(({ from, to }) => of(to) > of(from)).map(({ node, term, from, to }) => html`
      <span .style=${bar(from, to)}>${recording.nameOf(node)}, term ${term}</span>`)}
    ${['fault', 'violation'].map((kind) => recording.landmarks[kind].filter((at) => of(at) > min).slice(0, MAX_MARKS).map((at) => html`
      <i data-kind=${kind} .style="left:${percent(of(at) - min)}"></i>`))}</div>`;
}

function sliderView(player) {
  const scale = scaleOf(player);
  const onInput = ({ target }) => {
    player.isPlaying = false;
    scale.go(Number(target.value));
  };
  // A screen reader would read each new value.
  const text = player.isPlaying ? 'playing' : placeInTime(player);
  return html`${leadersView(player, scale)}<input type="range" min=${scale.min} max=${scale.max} aria-label=${player.live ? 'Time' : 'Step'}
    aria-valuetext=${text} @input=${onInput} @change=${({ target }) => { target.value = scaleOf(player).value; }} .value=${String(scale.value)}>`;
}

function speedView(player) {
  const group = (label, field) => html`<optgroup label=${label}>${Object.keys(SPEEDS).filter((speed) => SPEEDS[speed][field]).map((speed) => html`
    <option .selected=${speed === player.speed}>${speed}</option>`)}</optgroup>`;
  const onChange = ({ target }) => player.set({ speed: target.value });
  return html`<select aria-label="Speed" @change=${onChange}>
    ${player.timeUs === undefined ? '' : group('Of real time', 'factor')}${group('Step by step', 'stepMs')}</select>`;
}

export function controlsView(player) {
  return html`<section class="controls" aria-label="Time">${sliderView(player)}
    <div class="row">
      <button class="primary" @click=${() => player.toggle()}>${player.isPlaying ? 'Pause' : 'Play'}</button>
      <button aria-disabled=${player.isAtStart} @click=${() => player.move(-1)}>◀ Back</button>
      <button aria-disabled=${player.isAtEnd} @click=${() => player.move(1)}>Forward ▶</button>
      ${speedView(player)}
    </div></section>`;
}

function landmarkButton(player, kind) {
  const steps = player.recording.landmarks[kind];
  const next = steps.find((step) => step > player.step);
  return steps.length ? html`<button aria-disabled=${next === undefined} @click=${() => next && player.goToStep(next)}>${LANDMARKS[kind]}</button>` : '';
}

export const jumpsView = (player) => html`<section class="jumps row" aria-label="Jumps">
  ${Object.keys(LANDMARKS).map((kind) => landmarkButton(player, kind))}
  <label><input type="checkbox" .checked=${player.skipsRoutine} @change=${({ target }) => player.set({ skipsRoutine: target.checked })}> Skip heartbeats</label>
  <span class="clock">${placeInTime(player)}</span></section>`;
