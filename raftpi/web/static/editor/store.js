// Reads, follows and writes one key. Keys are given as in a URL.
// An entry is one of the HTTP API, with `expiry`: null, or `{ ttlS, lease, endsAt }`.
import { send } from '../connection.js';
import { request, state, whyNotCurrent } from '../gateway.js';
import { fromBase64 } from '../values.js';

const ATTEMPT_COUNT = 10; // of a write, while a program writes the same value again and again
const WAIT_S = 10;
const WAIT_TIMEOUT_MS = 15_000;
const PAUSE_MS = 500; // between two reads of a key that changes all the time

export const MISSING = { value: '', revision: 0, expiry: null };

export const exists = (entry) => entry.revision > 0;

/** Whether two entries have the same value, or are both missing. */
export const isSameValue = (a, b) =>
  exists(a) === exists(b) && a.value === b.value && a.value_base64 === b.value_base64;

/** Return an entry with this text, for `write`. */
export const entryWith = (value) => ({ value, revision: Infinity });

/** Return what is known after two tries. A failure does not tell what has become of the first. */
export const afterRetry = (earlier, result) =>
  result.outcome === 'failed' && earlier?.outcome === 'unknown'
    ? { ...earlier, detail: result.detail }
    : result;

/**
 * Return the failure `{ outcome, detail, isFinal }` if no request for a key can be sent, or null.
 * `command` is the command of raftpi that does what the user wants.
 */
export function failureToSend(key, command) {
  if (/^\.\.?$/.test(key)) {
    const detail = `a browser cannot put this name into a URL. Use the command "raftpi ${command}".`;
    return { outcome: 'failed', detail, isFinal: true };
  }
  const detail = 'there is no connection to the gateway.';
  return state.isDisconnected ? { outcome: 'failed', detail } : null;
}

async function read(key) {
  try {
    const entry = await request('GET', `/client/read/${key}`);
    const ttl = await request('GET', `/v1/ttl/${key}`);
    const endsAt = Date.now() + 1000 * ttl.left_s;
    return { ...entry, expiry: ttl.ttl_s ? { ttlS: ttl.ttl_s, lease: ttl.lease, endsAt } : null };
  } catch (error) {
    if (error.status === 404) return MISSING;
    throw error;
  }
}

const bodyOf = ({ value, value_base64: bytes }) => value ?? fromBase64(bytes);

/** One key of the cluster, with the newest entry that was read. */
export class StoredKey {
  entry = null;
  /** The entry when the key last existed, which tells whether it had a TTL. */
  lastExisting = null;
  #problem = '';
  #readCount = 0;
  #newestRead = 0;
  #isFollowing = false;
  #waiting = null;
  #onChange;

  /** `onChange` is called when `entry` or `whyOld` may have changed. */
  constructor(key, onChange = () => {}) {
    this.key = key;
    this.#onChange = onChange;
  }

  /** Why `entry` may be out of date, or ''. */
  get whyOld() {
    return whyNotCurrent() || this.#problem;
  }

  get isFollowing() {
    return this.#isFollowing;
  }

  /** Keep `entry` current until `stop`. */
  async follow() {
    this.#isFollowing = true;
    let after = 0;
    let hasChanged = true;
    while (this.#isFollowing) {
      try {
        if (hasChanged) await this.#read();
        if (!this.#isFollowing) return;
        ({ hasChanged, after } = await this.#waitForChange(after || this.entry.revision));
      } catch ({ detail = 'no answer' }) {
        this.#problem = `It cannot be read: ${detail}`;
        this.#onChange();
        after = 0;
        hasChanged = true;
      }
      if (hasChanged) await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
    }
  }

  stop() {
    this.#isFollowing = false;
    this.#waiting?.abort();
  }

  /**
   * Give the key the value of `wanted`, or delete it for `MISSING`, if it has the value of `shown`.
   * It keeps its TTL or lease; a key that is created gets `ttlS`, if given.
   *
   * Return `{ outcome, detail }`. The outcome is committed, failed, unknown or conflict. If this
   * call has sent the change, `replaced` is the entry before it. Never throws.
   */
  async write(shown, wanted, ttlS) {
    const failure = (detail) => ({ outcome: 'failed', detail });
    const unsent = failureToSend(this.key, exists(wanted) ? 'put' : 'delete');
    if (unsent) return unsent;
    for (let attempt = 0; attempt < ATTEMPT_COUNT; attempt++) {
      // Values are compared, and not revisions: a program may write the same value again, and a
      // cluster that has replaced the shown one gives the same revisions again.
      const found = await this.#read().catch((error) => ({ error }));
      if (found.error) return failure(found.error.detail);
      if (!isSameValue(found, shown) || !(exists(found) || exists(wanted))) {
        // An earlier write, whose answer was lost, may have done it.
        return { outcome: isSameValue(found, wanted) ? 'committed' : 'conflict' };
      }
      const path = `/v1/kv/${this.key}?revision=${found.revision}`;
      const expiry = found.expiry ? '&lease=keep' : ttlS && !exists(found) ? `&ttl_s=${ttlS}` : '';
      try {
        if (exists(wanted)) await request('PUT', path + expiry, bodyOf(wanted));
        else await request('DELETE', path);
        return { outcome: 'committed', replaced: found };
      } catch ({ status, outcome, detail }) {
        if (status === 412) continue;
        // A key that is gone cannot be deleted once more to find out what has happened.
        const now =
          outcome === 'unknown' && !exists(wanted) && (await this.#read().catch(() => null));
        return now && !exists(now)
          ? { outcome: 'committed', replaced: found }
          : { outcome, detail, replaced: found };
      }
    }
    return failure('a program writes this key all the time.');
  }

  async #read() {
    const number = ++this.#readCount;
    const entry = await read(this.key);
    // The reads of `follow` and `write` can overtake each other.
    if (number > this.#newestRead) {
      this.#newestRead = number;
      this.#problem = '';
      this.entry = entry;
      if (exists(entry)) this.lastExisting = entry;
      this.#onChange();
    }
    return entry;
  }

  /** Wait for a change after a revision. Return `{ hasChanged, after }`, or throw. */
  async #waitForChange(revision) {
    const waiting = new AbortController();
    const timer = setTimeout(() => waiting.abort(), WAIT_TIMEOUT_MS);
    this.#waiting = waiting;
    try {
      const path = `/v1/kv/${this.key}?after=${revision}&wait=${WAIT_S}s`;
      const { status, headers } = await send(path, { method: 'HEAD', signal: waiting.signal });
      const after = headers.get('Raftpi-Revision');
      if (after === null) throw { detail: 'the cluster does not answer.' };
      return { hasChanged: status !== 304, after: Number(after) };
    } finally {
      clearTimeout(timer);
    }
  }
}
