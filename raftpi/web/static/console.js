// Reading and writing data: a console for commands, and a simulated sensor that writes every second.
import { formatCount, help, html, PageElement, redraw, request, state, svg } from './gateway.js';
import { describeValue, isEnter, nameOf } from './values.js';

// ---------------------------------------------------------------------------------------------
// Commands and their outcomes

const OUTCOMES = { pending: '… Pending', committed: '✓ Committed', unchanged: '– Not changed:', failed: '✗ Failed:', unknown: '? Unknown:', read: '→' };
const PENDING = { outcome: 'pending', text: '' };

const describeOutcome = ({ outcome, text }) => `${OUTCOMES[outcome]} ${text}`;

const LISTED_LENGTH = 40; // of a value in a list; GET shows the whole value
const shorten = (text) => (text.length > LISTED_LENGTH ? `${text.slice(0, LISTED_LENGTH)}…` : text);
const describeEntry = (entry, text = describeValue(entry)) => `${nameOf(entry)} = ${text} (revision ${entry.revision})`;

/** Describe one page of a list. `next` is the command for the next page, if there is one. */
function describeList({ items, more, prefix }) {
  const entries = items.map((item) => describeEntry(item, shorten(describeValue(item)))).join('\n') || 'no keys';
  if (!more) return { outcome: 'read', text: entries };
  const { key, key_base64: bytes } = items.at(-1);
  return {
    outcome: 'read',
    text: `${formatCount(items.length)} keys, and there are more\n${entries}`,
    next: { op: 'list', prefix, ...(bytes ? { after_base64: bytes } : { after: key }) },
  };
}

/** Run a command, either text such as "SET key value" or an object as in docs/HTTP.md. Return `{outcome, text}`. Never throws. */
async function run(command, path = '/client/submit') {
  try {
    const answer = await request('POST', path, typeof command === 'string' ? { command } : command);
    if (answer.items) return describeList(answer);
    if (!answer.outcome) return { outcome: 'read', text: describeEntry(answer) };
    if (answer.changed === false) return { outcome: 'unchanged', text: answer.detail };
    if (!answer.index) return { ...answer, text: `@ revision ${answer.revision}` }; // a transaction
    return { ...answer, text: `(${answer.acks}/${answer.voters} acks) @ index ${answer.index}` };
  } catch ({ outcome, detail }) {
    return { outcome, text: detail?.replace(/^outcome unknown: /, '') };
  }
}

// ---------------------------------------------------------------------------------------------
// The console

const EXAMPLES = ['SET mode eco', 'GET mode', 'CAS mode eco boost', 'DEL mode', 'LIST'];
const isRead = (example) => /^(GET|LIST)/.test(example);
const KEPT_COMMANDS = 20;

/** Say what a token with rights for prefixes may do. */
function describeRights(prefixes) {
  const names = (right) => prefixes[right].map((prefix) => (prefix ? `“${prefix}…”` : 'all keys')).join(', ');
  const parts = ['write', 'read'].filter((right) => prefixes[right].length).map((right) => `${right} ${names(right)}`);
  return `Your token may ${parts.join(' and ') || 'see only the status'}.`;
}

customElements.define('raft-console', class extends PageElement {
  commands = [];
  previous = Promise.resolve();

  /** Run commands one after the other, so that a GET sees the SET before it. */
  async enqueue(command, title = command) {
    const entry = { title, ...PENDING };
    this.commands = [entry, ...this.commands].slice(0, KEPT_COMMANDS);
    redraw();
    this.previous = this.previous.then(() => run(command));
    Object.assign(entry, await this.previous);
    this.draw();
    // Unless the user has gone on to another part of the page while the command was pending.
    const { top, bottom } = this.getBoundingClientRect();
    if (top < innerHeight && bottom > 0) this.querySelector('.answers li').scrollIntoView({ block: 'nearest' });
    return entry.outcome;
  }

  /** Run the typed command. If it fails, it comes back to be corrected, unless the user is typing the next one. */
  async submit(event) {
    event.preventDefault();
    const [field] = event.target;
    const command = field.value;
    field.value = '';
    if (command && await this.enqueue(command) === 'failed') field.value ||= command;
    this.draw();
  }

  pressKey(event) {
    if (!isEnter(event)) return;
    event.preventDefault();
    event.target.form.querySelector('button').click(); // which does nothing while it is disabled
  }

  nextButton({ title, next }) {
    return next ? html`<button ?disabled=${state.isDisconnected} @click=${() => this.enqueue(next, `${title} …`)}>Show the next keys</button>` : '';
  }

  view() {
    const { write: mayWrite, prefixes } = state.cluster?.can ?? {};
    const isDisabled = state.isDisconnected || !state.cluster;
    const notice = mayWrite === false ? 'Only an admin may write. You can use GET and LIST.' : '';
    const lineCount = this.querySelector('textarea')?.value.split('\n', 8).length ?? 1;
    // An <input> would turn a pasted line break into a space.
    // On iPads, only spellcheck="false" keeps quotes straight. Curly ones would be part of the key.
    return html`<p class="notice">${prefixes ? describeRights(prefixes) : notice}</p>
      <form class="command" @submit=${this.submit}>
        <textarea aria-label="Command" placeholder=${mayWrite || prefixes?.write.length ? 'SET key value' : 'GET key'}
          rows=${lineCount} enterkeyhint="go" @keydown=${this.pressKey} @input=${this.draw}
          autocomplete="off" autocapitalize="off" autocorrect="off" spellcheck="false" aria-describedby="help-command"></textarea>
        <button ?disabled=${isDisabled}>Run</button>
      </form>
      ${help('command', 'SET key value, GET key, CAS key old new, DEL key, LIST prefix. Put quotes around a key that contains spaces. Committed: a quorum has stored it on disk. Failed: nothing was changed. Unknown: no answer came, so the command may or may not have been run.')}
      <p class="row">${(prefixes ? [] : EXAMPLES.filter((example) => mayWrite !== false || isRead(example))).map((example) => html`
        <button ?disabled=${isDisabled} aria-describedby="help-example" @click=${() => this.enqueue(example)}><code>${example}</code></button>`)}</p>
      ${prefixes ? '' : help('example', 'Click on a command to run it.')}
      <ol class="answers" tabindex=${this.commands.length ? 0 : -1} aria-live="polite" aria-label="Answers">${this.commands.map((entry) => html`<li data-outcome=${entry.outcome}><code>${entry.title}</code> ${this.nextButton(entry)}<br>${describeOutcome(entry)}</li>`)}</ol>`;
  }
});

// ---------------------------------------------------------------------------------------------
// The simulated sensor

const KEPT_READINGS = 45;
// Each open page has a key of its own. It is removed when the sensor stops, or this long after the page was closed.
const SENSOR_KEY = `dashboard/sensor-${Math.random().toString(36).slice(2, 6)}`;
const SENSOR_TTL_S = 10;

const writeReading = (value) => run({ operations: [{ op: 'set', key: SENSOR_KEY, value }], ttl_s: SENSOR_TTL_S }, '/v1/transaction');

/** The readings as a curve, with a vertical bar for each one that was not confirmed. */
function readingsView(readings) {
  const values = readings.map((reading) => reading.value);
  const high = Math.max(...values) + 0.3;
  const low = Math.min(...values) - 0.3;
  const points = values.map((value, i) => `${i} ${(20 * (high - value)) / (high - low)}`);
  return html`<svg class="curve" viewBox="0 0 ${KEPT_READINGS} 20" preserveAspectRatio="none" aria-hidden="true">
    ${readings.map(({ outcome }, i) => (/failed|unknown/.test(outcome) ? svg`<path class="highlight" d="M${i} 0V20"/>` : ''))}
    <path d="M${points.join('L')}"/></svg>`;
}

customElements.define('raft-sensor', class extends PageElement {
  readings = [];
  timer = 0;
  writes = new Set(); // those under way

  async toggle() {
    clearInterval(this.timer);
    this.timer = this.timer ? 0 : setInterval(() => this.measure(), 1000);
    this.draw();
    if (this.timer) return;
    await Promise.all(this.writes);
    if (!this.timer) run({ op: 'del', key: SENSOR_KEY });
  }

  /** Write a temperature that changes at random and stays near 21 °C. */
  async measure() {
    const previous = this.readings.at(-1)?.value ?? 21;
    const reading = { value: previous + (21 - previous) / 12 + (Math.random() - 0.5) * 0.7, ...PENDING };
    this.readings = [...this.readings, reading].slice(-KEPT_READINGS);
    redraw();
    const write = writeReading(reading.value.toFixed(2));
    this.writes.add(write);
    Object.assign(reading, await write);
    this.writes.delete(write);
    redraw();
  }

  view() {
    if (state.cluster?.can.write === false) return '';
    const last = this.readings.at(-1);
    const countOf = (outcome) => `${this.readings.filter((reading) => reading.outcome === outcome).length} ${outcome}`;
    return html`<p class="row"><button aria-pressed=${!!this.timer} aria-describedby="help-sensor" @click=${this.toggle}
        ?disabled=${!this.timer && (state.isDisconnected || !state.cluster)}>${this.timer ? 'Stop the sensor' : 'Start a sensor'}</button>
      <b>${last?.value.toFixed(1)}${last ? ' °C' : ''}</b></p>
      ${last ? html`<p data-outcome=${last.outcome}>${describeOutcome(last)}</p>${readingsView(this.readings)}
        <small>${['committed', 'failed', 'unknown'].map(countOf).join(', ')}</small>` : ''}
      ${help('sensor', `A simulated thermometer writes its temperature every second, into the key ${SENSOR_KEY}. Inject a fault and see whether a reading is missing. The key is removed when the sensor stops.`)}`;
  }
});
