// The symbol of a message, and its fields.
import { html } from '../static/vendor/lit-html.js';

// For each kind of request: how drawing.css draws it and its response, and its symbol.
const KINDS = new Map([
  ['RequestPreVote', ['pre-vote', '?']],
  ['RequestVote', ['vote', '?']],
  ['TimeoutNow', ['vote', '!']],
  ['AppendEntries', ['log', '≡']],
  ['InstallSnapshot', ['log', 'S']],
]);
// From the text, because only some recordings have `fields`.
const ANSWERS = [
  [/, granted/, 'granted', true],
  [/, refused/, 'refused', false],
  [/, has the log up to|is installed/, 'success', true],
  [/, has no such entry/, 'rejected', false],
];

/** Return what a response says: `word` and `isYes`. Both are undefined for other messages. */
export function answerOf({ text }) {
  const [, word, isYes] = ANSWERS.find(([pattern]) => pattern.test(text)) ?? [];
  return { word, isYes };
}

export function symbolView(message, isLost = false) {
  const request = String(message.kind).replace(/Response$/, '');
  const [look, symbol] = KINDS.get(request) ?? ['quiet', ''];
  const { word, isYes } = answerOf(message);
  const answer = isYes ? '✓' : '✕';
  return html`<i class="symbol" aria-hidden="true" data-look=${look} ?data-response=${request !== message.kind} data-yes=${isYes}
    ?data-lost=${isLost} data-symbol=${word ? answer : symbol}></i>`;
}

const LEGEND = [
  ['pre-vote', { kind: 'RequestPreVote' }],
  ['vote', { kind: 'RequestVote' }],
  ['entries', { kind: 'AppendEntries' }],
  ['snapshot', { kind: 'InstallSnapshot' }],
  ['heartbeat', { kind: 'Heartbeat' }],
  ['yes', { kind: 'RequestVoteResponse', text: ', granted' }],
  ['no', { kind: 'RequestVoteResponse', text: ', refused' }],
  ['lost', { kind: 'AppendEntries' }, true],
];

export const symbolsLegend = LEGEND.map(([text, message, isLost]) => html`<span data-word=${text}>${symbolView(message, isLost)} ${text}</span>`);

export const routeOf = (recording, { from, to }) => `from ${recording.nameOf(from)} to ${recording.nameOf(to)}`;

/** The kind, sender, receiver and fields of a message. */
export function messageView({ recording }, id) {
  const message = recording.message(id);
  if (!message) return '';
  const fields = Object.entries(message.fields ?? {});
  return html`<div class="message-fields">
    <p>${symbolView(message)} <span><b>${message.kind}</b> ${routeOf(recording, message)}</span></p>
    ${fields.length ? html`<dl>${fields.map(([name, value]) => html`<dt>${name}</dt><dd>${value}</dd>`)}</dl>` : html`<p>${message.text}</p>`}
  </div>`;
}
