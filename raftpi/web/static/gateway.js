// What the gateway has sent, requests to it, and the base class of the page's elements.
import { send, subscribe } from './connection.js';
import { html, render, svg } from './vendor/lit-html.js';

export { html, svg };

const SILENCE_MS = 2500; // the gateway sends an event at least once a second
const CHECK_INTERVAL_MS = 250;
const REQUEST_TIMEOUT_MS = 15_000;
const KEPT_COUNT = 120; // of each kind of event

/** What the gateway has sent. Every element of the page is drawn from this object alone. */
export const state = {
  cluster: null, happenings: [], terms: [], samples: [], drill: null, isDisconnected: false, receivedAt: 0,
  keys: null, locks: null, // tables: `{rows, more}`, with the rows by their id
  services: { count: 0, cards: [], notes: [], events: [] }, // as in raftpi/web/live_services.py
  refusal: '', // why the gateway sends no events to this page, if it says so
  /** The current time on the gateway's clock, to which `at_ms` in the events refers. */
  nowMs() { return (this.cluster?.at_ms ?? 0) + (this.isDisconnected ? 0 : performance.now() - this.receivedAt); },
};

const elements = [];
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
    elements.push(this);
    redraw();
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
  // The error page of a proxy does not say what has become of the request.
  const problem = await response.json().catch(noAnswer);
  throw { detail: problem.title, outcome: response.status < 500 ? 'failed' : 'unknown', ...problem };
}

/** Send a request with a text or an object as its body, and return the answer's JSON. Throws as `exchange` does. */
export const request = (method, path, body) => exchange(path, {
  method, body: typeof body === 'object' ? JSON.stringify(body) : body, signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
}, (response) => response.json());

/** Return the whole file at `path` as a `Blob`. Throws as `exchange` does. */
export const fetchFile = (path) => exchange(path, { method: 'GET' }, (response) => response.blob());

const append = (name) => (item) => { state[name] = [...state[name], item].slice(-KEPT_COUNT); };

/** Return a function that applies the changes of a table, as raftpi/web/live_data.py describes them. */
const update = (name) => ({ reset, rows, deleted = [], dropped = [], more }) => {
  const table = reset ? new Map() : state[name].rows;
  const changedAt = reset ? -Infinity : performance.now();
  for (const row of rows) table.set(row.id, { ...row, changedAt, isNew: !table.has(row.id) });
  for (const id of deleted) Object.assign(table.get(id), { changedAt, isDeleted: true });
  for (const id of dropped) table.delete(id);
  state[name] = { rows: table, more };
};

/** For each type of server-sent event, how it changes `state`. */
const eventHandlers = {
  past: (past) => Object.assign(state, past),
  cluster: (cluster) => Object.assign(state, { cluster, receivedAt: performance.now() }),
  drill: (drill) => Object.assign(state, { drill }),
  happening: append('happenings'),
  term: append('terms'),
  sample: append('samples'),
  keys: update('keys'),
  locks: update('locks'),
  services: (services) => Object.assign(state, { services }),
};

let unsubscribe;
let connectedAt = 0;

function connect() {
  connectedAt = performance.now();
  unsubscribe = subscribe((type, data) => {
    eventHandlers[type]?.(data);
    Object.assign(state, { isDisconnected: false, refusal: '' });
    redraw();
  }, showDisconnected);
}

function showDisconnected(refusal = state.refusal) {
  Object.assign(state, { isDisconnected: true, refusal });
  redraw();
}

/** Connect at the start, and again whenever the gateway has sent nothing for `SILENCE_MS`. */
function keepConnected() {
  // A hidden page needs no events. A browser opens only six connections to a gateway, for all its tabs together.
  if (document.hidden) {
    unsubscribe?.();
    connectedAt = 0;
    return;
  }
  if (connectedAt && performance.now() - Math.max(connectedAt, state.receivedAt) < SILENCE_MS) return;
  if (connectedAt) showDisconnected();
  unsubscribe?.();
  connect();
}

keepConnected();
setInterval(keepConnected, CHECK_INTERVAL_MS);
document.addEventListener('visibilitychange', keepConnected);
