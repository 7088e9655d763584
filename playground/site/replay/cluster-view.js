// Draws the nodes, their links and the messages at one moment of a recording.
// Lengths are in the unit --u of drawing.css: a hundredth of the drawing's height.
import { ledSymbol } from '../static/drawing.js';
import { html } from '../static/vendor/lit-html.js';
import './keyed-list.js';
import { answerOf, routeOf, symbolsLegend, symbolView } from './message.js';
import { isOff, labelsOf, ledOf, newestLeader, nodesAt, roleOf } from './node.js';

const WIDTH = 132;
const HEIGHT = 100;
const MESSAGE_SIZE = 6;
// From a link to the centres of its messages. They leave the line free, so that it can be clicked.
const MESSAGE_OFFSET = 4.2;
// The longest role label of drawing.css, in radii from the node's centre.
const LABEL = { halfWidth: 1.25, top: 0.62, bottom: 1 };
// A full ring is the longest election timeout of the profile "wired". So the shortest ring expires first.
const FULL_TIMER_US = 300_000;
// A lost message stays in the picture for about as long as another one travels.
const LOST_SHOWN_US = 12_000;

const clamp = (part) => Math.max(0, Math.min(part, 1));
const keyedList = (items) => html`<keyed-list .items=${new Map(items)}></keyed-list>`;

// ---------------------------------------------------------------------------------------------
// Geometry

/** Return the nodes' radius, and by id their centres: on a ring that is stretched to fill the drawing. */
function layoutOf(nodes) {
  const count = nodes.length;
  const radius = Math.min(14, 82 / count);
  const angles = nodes.map((_, i) => (2 * Math.PI * i) / count - (count === 2 ? Math.PI : Math.PI / 2));
  const stretch = (values, from, to) => {
    const low = Math.min(...values);
    const span = Math.max(...values) - low;
    return values.map((value) => from + (to - from) * (span < 0.01 ? 0.5 : (value - low) / span));
  };
  const x = stretch(angles.map(Math.cos), radius + 3, WIDTH - radius - 3);
  const y = stretch(angles.map(Math.sin), radius + 1.5, HEIGHT - radius - 2);
  return { radius, centres: new Map(nodes.map(({ id }, i) => [id, { x: x[i], y: y[i] }])) };
}

/** Return the point at a distance in the direction `angle`, and to the right of it. */
const pointOf = ({ x, y }, angle, distance, right) => ({
  x: x + Math.cos(angle) * distance - Math.sin(angle) * right,
  y: y + Math.sin(angle) * distance + Math.cos(angle) * right,
});

/** Return the distance from a node's centre beyond which a message covers neither the node nor its role label. */
function clearanceOf(radius, angle, right) {
  const half = MESSAGE_SIZE / 2;
  const coversLabel = ({ x, y }) => Math.abs(x) < LABEL.halfWidth * radius + half && y > LABEL.top * radius - half && y < LABEL.bottom * radius + half;
  const least = radius + MESSAGE_SIZE / 3;
  for (let distance = 2 * least; distance > least; distance -= 0.5) {
    if (coversLabel(pointOf({ x: 0, y: 0 }, angle, distance - 0.5, right))) return distance;
  }
  return least;
}

/** Return the way between two nodes: that of their link, or to its right that of messages. `at` gives a point on it. */
function wayOf({ centres, radius }, from, to, isMessage = false) {
  const [a, b] = [centres.get(from), centres.get(to)];
  const angle = Math.atan2(b.y - a.y, b.x - a.x);
  const right = isMessage ? MESSAGE_OFFSET : 0;
  const [start, end] = isMessage ? [clearanceOf(radius, angle, right), clearanceOf(radius, angle + Math.PI, -right)] : [radius, radius];
  const length = Math.hypot(b.x - a.x, b.y - a.y) - start - end;
  return { angle, length, at: (part) => pointOf(a, angle, start + part * length, right) };
}

const units = (length) => `calc(${length.toFixed(2)} * var(--u))`;
const placeAt = ({ x, y }) => `left:${units(x)};top:${units(y)}`;

// ---------------------------------------------------------------------------------------------
// Nodes

/** Return how many votes a candidate has received in its term, with its own. */
function votesOf({ recording, step }, candidate) {
  const voters = new Set([candidate.id]);
  const startsTerm = (change) => change.id === candidate.id && 'term' in change;
  for (let at = step; at > 0 && !recording.steps[at].nodes?.some(startsTerm); at -= 1) {
    const message = recording.steps[at].received && recording.messageAt(at);
    if (message?.kind === 'RequestVoteResponse' && message.to === candidate.id && message.text === `term ${candidate.term}, granted`) voters.add(message.from);
  }
  return voters.size;
}

function voteOf(moment, node) {
  if (roleOf(node) !== 'candidate') return node.voted_for ? `vote: ${moment.recording.nameOf(node.voted_for)}` : 'no vote';
  const count = votesOf(moment, node);
  return count > 1 ? `${count} votes` : '1 vote';
}

/** Return how much of the ring the election timer fills, from 0 to 1. */
function timerOf({ timer }, nowUs) {
  return clamp((timer[1] - nowUs) / Math.max(FULL_TIMER_US, timer[1] - timer[0])) || 0;
}

const NODE_COLORS = [
  ['leader', 'blue', 'leader'], ['follower', 'green', 'follower'], ['follower without a leader', 'yellow', 'follower'],
  ['candidate', 'yellow', 'candidate'], ['off', 'red', 'off'],
];
const colorsLegend = NODE_COLORS.map(([text, color, role]) => html`<span data-color=${color} data-sample=${role}><i class="disc"></i> ${text}</span>`);

function nodeView(scene, node) {
  const { recording, toldStep, nowUs, layout, leader, selected, onSelect, hasTerms } = scene;
  const [name, led, vote] = [recording.nameOf(node.id), ledOf(node), voteOf(scene, node)];
  const [role, ...notes] = labelsOf(node, leader);
  const centre = layout.centres.get(node.id);
  const hasTimer = node.timer && !isOff(node);
  return html`<button data-node=${node.id} data-color=${led.color} data-role=${roleOf(node)} ?data-active=${recording.steps[toldStep].node === node.id}
    aria-label=${[name, ...(hasTerms ? [`term ${node.term}`, vote] : []), role, ...notes].join(', ')} aria-expanded=${selected?.node === node.id}
    style=${placeAt(centre)} @click=${() => onSelect?.({ node: node.id })}>
    <svg class="timer" viewBox="0 0 100 100" visibility=${hasTimer ? 'visible' : 'hidden'}>
      <path d="M 23 88.5 A 47 47 0 1 1 77 88.5"/>
      <path d="M 23 88.5 A 47 47 0 1 1 77 88.5" pathLength="1" stroke-dasharray="${hasTimer ? timerOf(node, nowUs).toFixed(3) : 0} 2"/></svg>
    <span class="disc"><b>${name}</b> ${hasTerms ? html`<span>term ${node.term}</span> <small>${vote}</small>` : ''}</span>
    <span class="role">${ledSymbol(led)} ${role}</span>
    <span class="notes" ?data-above=${centre.y > HEIGHT * 0.7}>${notes.map((note) => html`<em>${note}</em> `)}</span>
  </button>`;
}

// ---------------------------------------------------------------------------------------------
// Links

function linkView({ recording, layout, cut, selected, onSelect }, a, b) {
  const [nameA, nameB] = [recording.nameOf(a.id), recording.nameOf(b.id)];
  const isUnplugged = a.is_unplugged || b.is_unplugged;
  const [isForthCut, isBackCut] = [cut.has(`${a.id} ${b.id}`), cut.has(`${b.id} ${a.id}`)];
  let [state, words] = ['open', ''];
  if (isUnplugged) [state, words] = ['unplugged', ', unplugged'];
  else if (isForthCut && isBackCut) [state, words] = ['both', ', cut'];
  else if (isForthCut) [state, words] = ['forth', `, cut from ${nameA} to ${nameB}`];
  else if (isBackCut) [state, words] = ['back', `, cut from ${nameB} to ${nameA}`];
  const { angle, length, at } = wayOf(layout, a.id, b.id);
  return html`<button data-link="${a.id}-${b.id}" data-cut=${state} aria-label="Link between ${nameA} and ${nameB}${words}"
    aria-expanded=${Boolean(selected?.link?.includes(a.id) && selected.link.includes(b.id))}
    style="${placeAt(at(0.5))};width:${units(length)};--angle:${angle.toFixed(4)}rad" @click=${() => onSelect?.({ link: [a.id, b.id] })}></button>`;
}

// ---------------------------------------------------------------------------------------------
// Messages

/** Return the messages to draw: `{message, part, isLost}`, where `part` of the way lies behind it. */
function travelsOf({ recording, step, toldStep, nowUs }) {
  const { steps } = recording;
  const partAt = ({ time_us: sentUs, arrives_us: arrivesUs }, timeUs) => clamp((timeUs - sentUs) / (arrivesUs - sentUs));
  // Without times, a message waits in the first half of its way.
  const orElse = (part, usual) => (Number.isNaN(part) ? usual : part);
  const travels = recording.inFlightAt(step).map((message) => ({ message, part: orElse(partAt(message, nowUs), 0.25) }));
  // A message that has just arrived is drawn only while the sentence is about it. Else it would seem to be under way.
  if (steps[step].received && step === toldStep && !(nowUs > steps[step].time_us)) travels.push({ message: recording.messageAt(step), part: 1 });
  for (let at = step; at === step || nowUs - steps[at]?.time_us < LOST_SHOWN_US; at -= 1) {
    if (!steps[at].lost) continue;
    const message = recording.messageAt(at);
    // It stays where it was lost. One that was lost at once still travels to the middle.
    const partOfLost = orElse(0.2 + (0.3 * (nowUs - steps[at].time_us)) / LOST_SHOWN_US, 0.5);
    travels.push({ message, part: orElse(partAt(message, steps[at].time_us), partOfLost), isLost: true });
  }
  return travels;
}

/** Return the messages' buttons by id. Each direction keeps to the right, and messages on it keep a distance. */
function messageViews(scene) {
  const { layout } = scene;
  const drawn = travelsOf(scene).filter(({ message }) => layout.centres.has(message.from) && layout.centres.has(message.to));
  const directionOf = ({ message }) => `${message.from} ${message.to}`;
  const views = [];
  for (const direction of new Set(drawn.map(directionOf))) {
    const travels = drawn.filter((travel) => directionOf(travel) === direction);
    const way = wayOf(layout, travels[0].message.from, travels[0].message.to, true);
    const distance = Math.min(MESSAGE_SIZE / Math.abs(way.length), 1 / travels.length);
    let before = Infinity;
    travels.sort((a, b) => b.part - a.part).forEach((travel, i) => {
      before = Math.min(before - distance, Math.max(travel.part, (travels.length - 1 - i) * distance));
      views.push([travel.message.id, messageButton(scene, travel, way.at(before), way.angle)]);
    });
  }
  return views.sort(([a], [b]) => a - b);
}

function messageButton({ recording, selected, onSelect }, { message, isLost }, { x, y }, angle) {
  const label = [`${message.kind} ${routeOf(recording, message)}`, answerOf(message).word, isLost && 'lost'].filter(Boolean).join(', ');
  return html`<button data-message=${message.id} aria-label=${label} aria-expanded=${selected?.message === message.id}
    style="transform:translate(${units(x)},${units(y)});--angle:${angle.toFixed(4)}rad" @click=${() => onSelect?.({ message: message.id })}>
    <i class="arrow"></i>${symbolView(message, isLost)}</button>`;
}

// ---------------------------------------------------------------------------------------------

/** The cluster. A selection is `{node}`, `{link: [a, b]}` or `{message}`. Without `hasTerms`, the nodes show no term and no vote. */
export function clusterView(moment, { selected, onSelect, hasTerms = true } = {}) {
  const { recording, step, timeUs, toldStep = step } = moment;
  const nodes = nodesAt(moment);
  const layout = layoutOf(nodes);
  const nowUs = timeUs ?? recording.steps[step].time_us;
  const scene = { recording, step, toldStep, nowUs, layout, leader: newestLeader(nodes), cut: new Set(recording.cutAt(step)), selected, onSelect, hasTerms };
  const pairs = nodes.flatMap((a, i) => nodes.slice(i + 1).map((b) => [a, b]));
  return html`<div class="cluster-view">
    <div><div class="ring" style="--radius:${layout.radius}">
      ${keyedList(nodes.map((node) => [node.id, nodeView(scene, node)]))}
      ${keyedList(messageViews(scene))}
      ${keyedList(pairs.map(([a, b]) => [`${a.id}-${b.id}`, linkView(scene, a, b)]))}
    </div></div>
    <p class="legend" aria-hidden="true">${colorsLegend}</p>
    <p class="legend" aria-hidden="true">${symbolsLegend}${nodes.some((node) => 'timer' in node) ? html`<span><i class="timer-sample"></i> timer</span>` : ''}</p>
  </div>`;
}
