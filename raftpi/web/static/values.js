// Keys and values for people, in the table, the editor and the console.
import { html, state } from './gateway.js';

const percentEncoded = (byte) => `%${byte.toString(16).toUpperCase().padStart(2, '0')}`;

const encodeBytes = (bytes) => [...bytes]
  .map((byte) => (/[\w.~-]/.test(String.fromCharCode(byte)) ? String.fromCharCode(byte) : percentEncoded(byte))).join('');

export const fromBase64 = (text) => Uint8Array.from(atob(text), (one) => one.charCodeAt(0));

/** Return a name as one part of a URL, exactly as in the field `key` of the table's rows. */
export const encodeKey = (name) => encodeBytes(new TextEncoder().encode(name));

/** Return the key of an entry of the HTTP API in the same way. */
export const keyOf = ({ key, key_base64: bytes }) => (key === null ? encodeBytes(fromBase64(bytes)) : encodeKey(key));

/** Whether the user may write a key, which is given as in a URL. */
export function mayWrite(key) {
  const { write, prefixes } = state.cluster.can;
  return write || !!prefixes?.write.some((prefix) => key.startsWith(encodeKey(prefix)));
}

/** Return why the user may not write a key, which is given as in a URL, or ''. */
export function whyNotWritable(key) {
  if (mayWrite(key)) return '';
  const prefixes = state.cluster.can.prefixes?.write ?? [];
  return `your token may only ${prefixes.length ? `write keys that begin with ${prefixes.join(' or ')}` : 'read'}`;
}

/** Return the value of an entry of the HTTP API, or null if it is binary. */
export const textOf = ({ value }) => (value === null || value.includes('\0') ? null : value);

/** Return the value of an entry, or how many bytes a binary one has. */
export function describeValue(entry) {
  if (textOf(entry) !== null) return entry.value;
  const count = entry.value === null ? atob(entry.value_base64).length : new Blob([entry.value]).size;
  return `(${count} byte${count > 1 ? 's' : ''})`;
}

/** Return the key of an entry. If it is no text, its bytes outside ASCII are written like \xff. */
export const nameOf = ({ key, key_base64: bytes }) => key ?? atob(bytes).replace(/[^ -~]/g, (one) => `\\x${one.charCodeAt(0).toString(16).padStart(2, '0')}`);

/** Split a text into the white space at its `start` and `end`, and the `middle`. */
export function endsOf(text) {
  const trimmed = text.trimEnd();
  const middle = trimmed.trimStart();
  return { start: trimmed.slice(0, trimmed.length - middle.length), middle, end: text.slice(trimmed.length) };
}

const symbols = (blanks) => blanks.replace(/\r?\n|\s/g, (one) => ({ '\n': '↵', '\r\n': '↵', '\t': '⇥' })[one] ?? '␣');

function withVisibleEnds(text) {
  const { start, middle, end } = endsOf(text);
  return symbols(start) + middle + symbols(end);
}

/** A value that shows the spaces and line breaks at its ends. */
export function valueView(text) {
  const { start, middle, end } = endsOf(text);
  const mark = (blanks) => blanks && html`<mark>${symbols(blanks)}</mark>`;
  return text ? html`${mark(start)}${middle}${mark(end)}` : html`<i>empty</i>`;
}

const SHORT_LENGTH = 100;
const SHORT_LINE_COUNT = 3;
const CONTEXT_LENGTH = 20; // before and after a difference

function firstDifference(a, b) {
  let at = 0;
  while (at < a.length && a[at] === b[at]) at++;
  return at;
}

/** Return a short text whole. Of a long text, return where it first differs from each of `others`, or else its beginning. */
function excerpt(text, others) {
  const beginning = text.slice(0, SHORT_LENGTH).split('\n', SHORT_LINE_COUNT).join('\n');
  if (beginning.length >= text.trimEnd().length && text.length <= SHORT_LENGTH) return text;
  const places = others.filter((other) => other !== text).map((other) => firstDifference(text, other)).sort((a, b) => a - b);
  if (!places.length) return `${beginning}…`;
  let shown = '';
  let end = 0;
  for (const at of places) {
    const start = Math.max(end, at - CONTEXT_LENGTH, text.slice(0, Math.min(at, text.length - 1)).lastIndexOf('\n') + 1);
    const lineEnd = text.indexOf('\n', at + 1);
    const next = Math.min(at + CONTEXT_LENGTH, lineEnd < 0 ? text.length : lineEnd);
    const gap = shown && text.slice(end, start).includes('\n') ? '…\n' : '…';
    shown += (start > end ? gap : '') + text.slice(start, next);
    end = next;
  }
  return end < text.length ? `${shown}…` : shown;
}

/** A value in a few lines, which tell it from `others`. A cut may leave half of a character, which is dropped. */
export const excerptView = (text, others) => valueView(excerpt(text, others).replace(/\p{Surrogate}/gu, ''));

/** A name that wraps after its slashes, and shows the spaces at its ends. */
export const nameView = (name) => html`<span class="name">${withVisibleEnds(name).split(/(?<=\/)/).map((part) => html`<span>${part}</span>`)}</span>`;

/** Whether a key press is Enter, and neither asks for a new line nor ends the input of a word. */
export const isEnter = ({ key, shiftKey, isComposing }) => key === 'Enter' && !shiftKey && !isComposing;
