// Draws LEDs, connections and terms, for the dashboard and for recordings.
import { html, svg } from './vendor/lit-html.js';

// ---------------------------------------------------------------------------------------------
// LEDs

/** For each `lamp.meaning` a symbol, the same as in `raftpi demo`. */
const LED_SYMBOLS = {
  leader: '★', 'leader, and a member is silent': '☆', follower: '●', 'learner, or catching up': '◔', election: '▲',
  offline: '■', 'cut off': '□', 'needs manual action': '‼', identify: '◆',
};

export const ledSymbol = ({ meaning }) => LED_SYMBOLS[meaning] ?? '?';

export const describeLed = ({ color, pattern }) => {
  if (pattern === 'steady') return color;
  return pattern.startsWith('in turn') ? `${color} and yellow in turn` : `${color}, ${pattern}`;
};

/** An LED that blinks like the real one; page.css has the patterns. */
export const ledView = (led) => html`<i class="led" data-color=${led.color} data-pattern=${led.pattern}
  role="img" aria-label="LED: ${describeLed(led)}"><b></b></i>`;

// ---------------------------------------------------------------------------------------------
// Nodes and connections

/** Return the nodes' positions, from 0 to 1: evenly on a circle that is stretched to fill the space. */
export function nodePositions(count) {
  const coordinates = (sineOrCosine) => {
    const all = Array.from({ length: count }, (_, i) => sineOrCosine((2 * Math.PI * i) / count - (count === 2 ? 0 : Math.PI / 2)));
    const low = Math.min(...all);
    const span = Math.max(...all) - low;
    return all.map((at) => (span < 0.01 ? 0.5 : (at - low) / span));
  };
  const y = coordinates(Math.sin);
  return coordinates(Math.cos).map((x, i) => ({ x, y: y[i] }));
}

export const percent = (part) => `${(100 * part).toFixed(2)}%`;

/** Return the line and the moving message of one direction. Two parallel lines show a cut in only one direction. */
export function connectionView({ from, to, state: connectionState, message }, positions) {
  const [a, b] = [positions.get(from), positions.get(to)];
  const length = Math.hypot(b.x - a.x, b.y - a.y);
  const [right, down] = [(-5 * (b.y - a.y)) / length, (5 * (b.x - a.x)) / length];
  return [
    svg`<line data-state=${connectionState} x1=${percent(a.x)} y1=${percent(a.y)} x2=${percent(b.x)} y2=${percent(b.y)} transform="translate(${right} ${down})"/>`,
    message ? html`<i data-message=${message} .style="--from-x:${a.x};--from-y:${a.y};--to-x:${b.x};--to-y:${b.y};margin:${down}px ${right}px"></i>` : '',
  ];
}

/** The term and a `text`, in a ring with an arc for each node: bold where `inContact` is true. */
export const termDial = (term, text, inContact, centerY) => html`<div class="term-dial" .style="--center-y:${percent(centerY)}">
  <svg viewBox="0 0 100 100" aria-hidden="true">${inContact.map((isOn, i) => svg`<circle cx="50" cy="50" r="47" pathLength=${inContact.length}
    stroke-dasharray="0.94 ${inContact.length}" data-on=${isOn} transform="rotate(${(360 * (i - 0.47)) / inContact.length - 90} 50 50)"/>`)}</svg>
  <p>term <b>${term}</b> ${text}</p></div>`;
