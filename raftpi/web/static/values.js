// Keys and values for people, in the table, the editor and the console.
import { html, state } from './gateway.js';

const percentEncoded = (byte) => `%${byte.toString(16).toUpperCase().padStart(2, '0')}`;

/** Return a name as one part of a URL, exactly as in the field `key` of the table's rows. */
export const encodeKey = (name) => [...new TextEncoder().encode(name)]
  .map((byte) => (/[\w.~-]/.test(String.fromCharCode(byte)) ? String.fromCharCode(byte) : percentEncoded(byte))).join('');

/** Whether the user may write a key, which is given as in a URL. */
export function mayWrite(key) {
  const { write, prefixes } = state.cluster.can;
  return write || !!prefixes?.write.some((prefix) => key.startsWith(encodeKey(prefix)));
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

const withVisibleEnds = (name) => name.replace(/^\s+|\s+$/g, (spaces) => '␣'.repeat(spaces.length));

/** A name that wraps after its slashes, and shows the spaces at its ends. */
export const nameView = (name) => html`<span class="name">${withVisibleEnds(name).split(/(?<=\/)/).map((part) => html`<span>${part}</span>`)}</span>`;

/** Whether a key press is Enter, and neither asks for a new line nor ends the input of a word. */
export const isEnter = ({ key, shiftKey, isComposing }) => key === 'Enter' && !shiftKey && !isComposing;
