// The large sentence: what has just happened, and why.
import { html } from '../static/vendor/lit-html.js';
import { seconds } from './controls.js';

// A sentence stays while only heartbeats flow. After this time, it says when it was true.
const OLD_US = 1_000_000;

/** A step with a `why` needs no details. `note` is about the whole recording, and is shown at its start and at a violation. */
export function sentenceView({ recording, isPlaying, timeUs, toldStep: step }, note) {
  const { fault, violation, why, time_us: toldUs } = recording.steps[step];
  const when = timeUs - toldUs >= OLD_US ? `At ${seconds(toldUs, 3)}: ` : '';
  const details = note && (violation || !step) ? html`<b>${note}</b>` : recording.details(step).join('; ');
  return html`<div class="sentence" role="status" aria-live=${isPlaying ? 'off' : 'polite'} data-kind=${violation ? 'violation' : fault ? 'fault' : ''}>
    <h1 tabindex="-1">${when}${recording.headline(step)}</h1>
    ${why ? '' : html`<p>${details}</p>`}</div>`;
}
