// The history of keys: who may see it, words for its changes, and putting a deleted key back.
import { html, request } from '../gateway.js';
import { describeValue, encodeKey, mayWrite, valueView } from '../values.js';
import { showMessage } from './messages.js';
import { afterRetry, exists, isSameValue, MISSING, StoredKey } from './store.js';

// An earlier value of these keys would end a stop, or run a job again.
const SERVICES_PREFIX = encodeKey('one-board/');
const SHOWN_LENGTH = 100;
const RETRY_MS = 2000;
const VERBS = {
  created: 'Created',
  changed: 'Changed',
  deleted: 'Deleted',
  got_ttl: 'Given a TTL',
  lost_ttl: 'Made permanent',
};

export const mayPutBack = (key) => mayWrite(key) && !key.startsWith(SERVICES_PREFIX);

const toEntry = (value, bytes, revision) =>
  value === null && !bytes ? MISSING : { value, value_base64: bytes, revision };

export const entryBefore = (change) =>
  toEntry(change.old_value, change.old_value_base64, change.revision);

export const entryAfter = (change) => toEntry(change.value, change.value_base64, change.revision);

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

export function shortValueView(entry) {
  const text = describeValue(entry);
  return valueView(text.length > SHOWN_LENGTH ? `${text.slice(0, SHOWN_LENGTH)}…` : text);
}

/**
 * Write `entry` if the key is still absent, and show the result as the message of `source`.
 * `earlier` is the result of the last try, if any.
 */
export async function putBack(source, { key, name, entry }, earlier) {
  showMessage(source, { key, name, result: { outcome: 'pending', wanted: entry } });
  let result = await new StoredKey(key).write(MISSING, entry);
  result =
    result.outcome === 'conflict'
      ? { outcome: 'failed', detail: 'this key exists again.' }
      : afterRetry(earlier, result);
  const again = { label: 'Try again', run: () => putBack(source, { key, name, entry }, result) };
  const action = result.outcome === 'committed' ? undefined : again;
  showMessage(source, { key, name, result: { ...result, wanted: entry }, action });
}

/** The history of a `StoredKey`, which is read again whenever the key has changed. */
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
    const itemView = (change) => {
      const entry = entryBefore(change);
      const action = mayPutBack(this.#stored.key) && actionFor(entry);
      const text = html`<span>${shortValueView(entry)}</span>`;
      return html`<li>${action ? html`<button type="button" class="value" @click=${action}>${text}</button>` : html`<p class="value">${text}</p>`}
        <small>${describeChange(change, change.kind === 'changed' ? 'Replaced' : undefined)}</small></li>`;
    };
    const items = changes.filter((change) => exists(entryBefore(change))).toReversed();
    // The forget of a prefix also comes with keys that were created later.
    const mayLackChanges = completeAfter && changes[0]?.kind !== 'created';
    const forget = forgotten.findLast(({ revision }) => revision >= completeAfter);
    const gap = forget
      ? describeChange(forget, 'Older values were erased')
      : 'Older changes are not known.';
    return html`<div class="history">
      ${items.length ? html`<h3 id="earlier">Earlier values</h3><ol aria-labelledby="earlier">${items.map(itemView)}</ol>` : ''}
      <small>${mayLackChanges ? gap : ''}</small></div>`;
  }
}
