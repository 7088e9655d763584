// What the gateway has sent, requests to it, and the base class of the page's elements.
import { send, subscribe } from './connection.js';
import { html, render, svg } from './vendor/lit-html.js';

export { html, svg };

const SILENCE_MS = 2500; // the gateway sends an event at least once a second
const CHECK_INTERVAL_MS = 250;
const REQUEST_TIMEOUT_MS = 15_000;
const KEPT_COUNT = 120; // of each kind of event
const TABLES = ['keys', 'locks', 'deletions', 'changes'];
const PROXY_REFUSAL = { detail: 'A proxy in front of the gateway asks for its password.' };

/** What the gateway has sent. Every element of the page is drawn from this object alone. */
export const state = {
  cluster: null, happenings: [], terms: [], samples: [], drill: null, isDisconnected: false, receivedAt: 0,
  isResuming: false, // disconnected only because the page was hidden
  keys: null, locks: null, // tables: `{rows, more, stale, prefix}`, with the rows by their id
  deletions: null, changes: null, // the same for the last change of each key, while `wantsChanges`
  wantsChanges: false,
  record_prefixes: [], // of the keys that are never put back
  keyPrefix: '', // of the keys that the user wants to see, as in a URL
  services: { count: 0, cards: [], notes: [], events: [] }, // as in raftpi/web/live_services.py
  refusal: '', // why the gateway sends no events to this page, if it says so
  /** The current time on the gateway's clock, to which `at_ms` in the events refers. */
  nowMs() { return (this.cluster?.at_ms ?? 0) + (this.isDisconnected ? 0 : performance.now() - this.receivedAt); },
};

/** Return why a table of `state` may be out of date, or is missing. '' if it is current, or about to come. */
export function whyNotCurrent(table) {
  if (state.isDisconnected) return 'There is no connection to the gateway.';
  if (!state.cluster.quorum.has) return 'The cluster has no quorum: too few of its nodes can reach each other.';
  return table?.stale ?? '';
}

/** Whether a table of `state` may still get rows that the filter asks for. */
export const isSearching = (table) => !table || table.more || !state.keyPrefix.startsWith(table.prefix);

const elements = new Set();
let pendingFrame = 0;

/** Draw all elements again at the next frame. */
export function redraw() {
  pendingFrame ||= requestAnimationFrame(() => {
    pendingFrame = 0;
    for (const element of elements) element.draw();
  });
}

/** An element without shadow DOM that draws its `view()` again after every change of `state`. */
export class PageElement extends HTMLElement {
  connectedCallback() {
    elements.add(this);
    redraw();
  }

  disconnectedCallback() {
    elements.delete(this);
  }

  draw() {
    render(this.view(), this, { host: this });
    this.afterDraw?.();
  }
}

/** The explanation of a control, which refers to it with `aria-describedby`. Visible while "Explain" is pressed. */
export const help = (name, text) => html`<small class="help" id="help-${name}">${text}</small>`;

export const formatCount = (number) => number.toLocaleString('en');
export const formatMeasurement = (number) => number.toLocaleString('en', { maximumSignificantDigits: 3 });

/** Send a request, and return what `read` makes of the `Response`. Throws `{status, detail, outcome}`. */
async function exchange(path, options, read) {
  const noAnswer = () => { throw { detail: 'The gateway does not answer.', outcome: 'unknown' }; };
  const response = await send(path, options).catch(noAnswer);
  if (response.ok) return read(response).catch(noAnswer);
  // The error page of a proxy does not say what has become of the request, unless it asks for a password.
  const problem = await response.json().catch(() => (response.status === 401 ? PROXY_REFUSAL : noAnswer()));
  throw { outcome: response.status < 500 ? 'failed' : 'unknown', ...problem, detail: problem.summary ?? problem.detail ?? problem.title };
}

/** Send a request with a text, bytes or an object as its body, and return the answer's JSON. Throws as `exchange` does. */
export const request = (method, path, body) => exchange(path, {
  method, body: body?.constructor === Object ? JSON.stringify(body) : body, signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
}, (response) => response.json());

/** Return the whole file at `path` as a `Blob`. Throws as `exchange` does. */
export const fetchFile = (path) => exchange(path, { method: 'GET' }, (response) => response.blob());

let stream = null; // the newest stream of events: `{prefix, hasChanges, openedAt, close}`
let replacedStream = null;

const append = (name) => (item) => { state[name] = [...state[name], item].slice(-KEPT_COUNT); };

/** Return a function that applies the changes of a table, as raftpi/web/live_data.py describes them. */
const update = (name) => ({ reset, rows, deleted = [], dropped = [], more, stale }) => {
  const table = reset ? new Map() : state[name].rows;
  const changedAt = reset ? -Infinity : performance.now();
  // A deleted row stays for a moment, but not beside its successor.
  const names = new Set(rows.map((row) => row.name));
  for (const [id, row] of table) if (row.isDeleted && names.has(row.name)) table.delete(id);
  for (const row of rows) table.set(row.id, { ...row, changedAt, isNew: !table.has(row.id) });
  for (const id of deleted) Object.assign(table.get(id), { changedAt, isDeleted: true });
  for (const id of dropped) table.delete(id);
  state[name] = { rows: table, more, stale, prefix: stream.prefix };
};

/** For each type of server-sent event, how it changes `state`. */
const eventHandlers = {
  past: (past) => Object.assign(state, past),
  cluster: (cluster) => Object.assign(state, { cluster, receivedAt: performance.now(), isDisconnected: false, isResuming: false, refusal: '' }),
  drill: (drill) => Object.assign(state, { drill }),
  happening: append('happenings'),
  term: append('terms'),
  sample: append('samples'),
  ...Object.fromEntries(TABLES.map((name) => [name, update(name)])),
  services: (services) => Object.assign(state, { services }),
};

function closeReplacedStream() {
  replacedStream?.close();
  replacedStream = null;
}

/** Open a new stream. The one before stays until then, for a gateway without any stream forgets what it has observed. */
function connect() {
  replacedStream = stream;
  const opened = { prefix: state.keyPrefix, hasChanges: state.wantsChanges, openedAt: performance.now() };
  stream = opened;
  if (!opened.hasChanges) Object.assign(state, { deletions: null, changes: null });
  const query = [opened.prefix && `prefix=${opened.prefix}`, opened.hasChanges && 'changes=true'].filter(Boolean).join('&');
  opened.close = subscribe(`/v1/events${query && `?${query}`}`, (type, data) => {
    if (stream !== opened) return;
    closeReplacedStream();
    eventHandlers[type]?.(data);
    redraw();
  }, (refusal) => stream === opened && showDisconnected({ refusal }));
}

function disconnect() {
  closeReplacedStream();
  stream?.close();
  stream = null;
}

/** Mark all that the page shows as old. A table stays so until the gateway has sent it anew, which needs a quorum. */
function showDisconnected(details) {
  Object.assign(state, { isDisconnected: true, isResuming: false }, details);
  for (const name of TABLES) state[name] &&= { ...state[name], stale: 'The gateway is reading them again.' };
  redraw();
}

/** Whether the stream lacks keys that the user wants to see. */
const needsOtherKeys = () => state.keyPrefix !== stream.prefix && (TABLES.some((name) => state[name]?.more) || !state.keyPrefix.startsWith(stream.prefix));

/** Connect at the start, for other keys, and whenever the gateway has sent nothing for `SILENCE_MS`. */
function keepConnected() {
  if (document.hidden) {
    // A hidden page needs no events. A browser opens only six connections to a gateway, for all its tabs together.
    if (stream) showDisconnected({ isResuming: true });
    disconnect();
  } else if (!stream) {
    connect();
  } else if (performance.now() - Math.max(stream.openedAt, state.receivedAt) >= SILENCE_MS) {
    showDisconnected();
    disconnect();
    connect();
  } else if (!state.isDisconnected && !replacedStream && needsOtherKeys()) {
    for (const name of TABLES) state[name] = null;
    connect();
  } else if (!state.isDisconnected && !replacedStream && state.wantsChanges !== stream.hasChanges) {
    connect();
  }
}

keepConnected();
setInterval(keepConnected, CHECK_INTERVAL_MS);
document.addEventListener('visibilitychange', keepConnected);
