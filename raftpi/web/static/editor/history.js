// The history of keys: who may see it, words for its changes, and putting a deleted key back.
import { html, request, state } from '../gateway.js';
import { describeValue, encodeKey, excerptView, mayWrite } from '../values.js';
import { showMessage } from './messages.js';
import {
  afterRetry,
  entryWith,
  exists,
  failureToSend,
  isSameValue,
  MISSING,
  StoredKey,
} from './store.js';

const RETRY_MS = 2000;
const FORGET_CHECK_MS = 5000;
const EXISTS_AGAIN = 'this key exists again.';
const VERBS = {
  created: 'Created',
  changed: 'Changed',
  deleted: 'Deleted',
  got_ttl: 'Given a TTL',
  lost_ttl: 'Made permanent',
};

export const mayPutBack = (key) =>
  mayWrite(key) && !state.record_prefixes.some((prefix) => key.startsWith(encodeKey(prefix)));

const toEntry = (value, bytes, revision) =>
  value === null && !bytes ? MISSING : { value, value_base64: bytes, revision };

const entryBefore = (change) => toEntry(change.old_value, change.old_value_base64, change.revision);

const entryAfter = (change) => toEntry(change.value, change.value_base64, change.revision);

function describeTime({ time, time_is_synchronised: isSynchronised }) {
  if (!time) return 'at an unknown time';
  const date = new Date(time);
  const isToday = date.toDateString() === new Date().toDateString();
  const text = date.toLocaleString('en-GB', {
    timeStyle: 'short',
    dateStyle: isToday ? undefined : 'medium',
  });
  return `${isToday ? 'today at' : 'on'} ${text}${isSynchronised ? '' : ' (time uncertain)'}`;
}

/** Say who has made a change, and when. */
export const describeChange = (change, verb = VERBS[change.kind]) =>
  html`${verb} by <bdi>${change.author.text}</bdi> ${describeTime(change)}.`;

const readLastChanges = (key, count) => request('GET', `/v1/history/${key}?limit=${count}`);

/**
 * Create a key with the value that it had last. Return the result with `wanted`, and never throw.
 * `known` is the entry that this page has deleted or has tried to put back, if any.
 * A failure with `isFinal` would be the same on each further try.
 */
async function writeLastValue(key, known) {
  const failure = (detail) => ({ outcome: 'failed', detail, wanted: known });
  const unsent = failureToSend(key, 'revert');
  if (unsent) return unsent;
  const answer = await readLastChanges(key, 2).catch((error) => ({ error }));
  // A cluster with an earlier feature level refuses the request, because it keeps no history.
  if (answer.error && answer.error.status !== 400) return failure(answer.error.detail);
  const { changes = [], forgotten = [] } = answer;
  const [last, previous] = changes.toReversed();
  if (last && last.kind !== 'deleted') {
    // An earlier press, or another user, may have put the key back.
    const deleted = known ?? (previous?.kind === 'deleted' && entryBefore(previous));
    const isDone = deleted && isSameValue(entryAfter(last), deleted);
    return isDone ? { outcome: 'committed' } : failure(EXISTS_AGAIN);
  }
  if (!last && (!known || forgotten.some(({ revision }) => revision > known.revision))) {
    return { ...failure('its last value is no longer known.'), isFinal: true };
  }
  const wanted = last ? entryBefore(last) : known;
  const result = await new StoredKey(key).write(MISSING, wanted);
  return result.outcome === 'conflict' ? failure(EXISTS_AGAIN) : { ...result, wanted };
}

/**
 * Put a deleted key back, and show the result as the message of `source`.
 * `entry` is what this page has deleted, and `earlier` the result of the last try, if any.
 */
export async function putBack(source, { key, name, entry }, earlier) {
  const show = (result, action) =>
    showMessage(source, { key, name, result: { ...result, wanted: entryWith('') }, action });
  show({ outcome: 'pending' });
  const tried = await writeLastValue(key, earlier?.outcome === 'unknown' ? earlier.wanted : entry);
  const result = tried.detail === EXISTS_AGAIN ? tried : afterRetry(earlier, tried);
  const again = { label: 'Try again', run: () => putBack(source, { key, name, entry }, result) };
  show(result, result.outcome === 'committed' || tried.isFinal ? undefined : again);
}

/** The history of a `StoredKey`, which is read again whenever it has changed. */
export class KeyHistory {
  #stored;
  #onChange;
  #answeredFor = null; // an entry
  #isReading = false;
  #answer = null;
  #problem = '';

  constructor(stored, onChange) {
    this.#stored = stored;
    this.#onChange = onChange;
    setTimeout(() => this.#checkForForget(), FORGET_CHECK_MS);
  }

  /** A `forget` does not change the key, so nothing else reports it. */
  async #checkForForget() {
    if (!this.#stored.isFollowing) return;
    const shown = this.#answer?.changes.at(-1);
    if (shown && this.#isShown && !this.#isReading && !document.hidden) {
      const answer = await readLastChanges(this.#stored.key, 1).catch(() => null);
      if (answer && answer.changes[0]?.revision !== shown.revision) {
        this.#answeredFor = null;
        this.update();
      }
    }
    setTimeout(() => this.#checkForForget(), FORGET_CHECK_MS);
  }

  get #isShown() {
    const { key, entry, lastExisting } = this.#stored;
    return mayWrite(key) && entry !== null && !lastExisting?.expiry;
  }

  /** Call it after each read of the key. One request at a time leaves connections for a write. */
  async update() {
    const { key, entry, isFollowing } = this.#stored;
    if (!isFollowing || !this.#isShown || this.#isReading || entry === this.#answeredFor) return;
    this.#isReading = true;
    const answer = await request('GET', `/v1/history/${key}`).catch((error) => ({ error }));
    this.#answer = answer.error ? null : answer;
    this.#answeredFor = answer.error ? null : entry;
    this.#problem = answer.error ? `The history cannot be read: ${answer.error.detail}` : '';
    this.#onChange();
    if (answer.error) await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    this.#isReading = false;
    await this.update();
  }

  /** Whether a `forget` has erased an entry that the key no longer has. */
  hasForgotten(entry) {
    // An earlier answer lacks the change that has replaced the entry.
    if (!this.#answer || this.#answeredFor !== this.#stored.entry) return false;
    const { changes, forgotten } = this.#answer;
    const isKept = changes.some((change) => isSameValue(entryBefore(change), entry));
    return exists(entry) && !isKept && forgotten.some(({ revision }) => revision > entry.revision);
  }

  /** Say who has given the key its present value, if the history is sure of that. */
  authorView() {
    const { entry } = this.#stored;
    const last = this.#isShown && this.#answer?.changes.at(-1);
    if (!last || !isSameValue(entryAfter(last), entry)) return '';
    // Since this answer, the key may have had another value, and then the same value again.
    if (this.#answer.revision < entry.revision) return '';
    const isLast = last.revision === entry.revision || last.revision > this.#answer.complete_after;
    return isLast ? html`<p class="author">${describeChange(last)}</p>` : '';
  }

  /** List the earlier values. `actionFor(entry)` returns what a tap does, or null. */
  listView(actionFor) {
    if (!this.#isShown) return '';
    if (!this.#answer) return html`<p class="notice">${this.#problem}</p>`;
    const { changes, forgotten, complete_after: completeAfter } = this.#answer;
    const items = changes.filter((change) => exists(entryBefore(change))).toReversed();
    const texts = [...items.map(entryBefore), this.#stored.entry].filter(exists).map(describeValue);
    const itemView = (change) => {
      const entry = entryBefore(change);
      const action = mayPutBack(this.#stored.key) && actionFor(entry);
      const text = html`<span>${excerptView(describeValue(entry), texts)}</span>`;
      return html`<li>${action ? html`<button type="button" class="value" @click=${action}>${text}</button>` : html`<p class="value">${text}</p>`}
        <small>${describeChange(change, change.kind === 'changed' ? 'Replaced' : undefined)}</small></li>`;
    };
    const views = new Map(items.map((change) => [change.revision, itemView(change)]));
    // The forget of a prefix also comes with keys that were created later.
    const mayLackChanges = completeAfter && changes[0]?.kind !== 'created';
    const forget = forgotten.findLast(({ revision }) => revision >= completeAfter);
    const gap = forget
      ? describeChange(forget, 'Older values were erased')
      : 'Older changes are not known.';
    return html`<div class="history">
      ${items.length ? html`<h3 id="earlier">Earlier values</h3><ol aria-labelledby="earlier" data-rows .views=${views}></ol>` : ''}
      <small>${mayLackChanges ? gap : ''}</small></div>`;
  }
}
