// The last change of each key that the user may write, with a way back for deleted keys.
// keys.js loads this file when the list is opened.
import { html, PageElement, request, state } from '../gateway.js';
import { encodeKey, keyOf, nameOf, nameView } from '../values.js';
import { answerButton, delayAnswers } from './answers.js';
import {
  describeChange,
  entryAfter,
  entryBefore,
  mayPutBack,
  putBack,
  shortValueView,
} from './history.js';
import { exists, writeCount } from './store.js';

const SHOWN_COUNT = 50;

/** Return the prefixes, as in a URL, that the user may write and the filter lets through. */
function wantedPrefixes(filter) {
  const writable = state.cluster.can.prefixes?.write.map(encodeKey) ?? [''];
  if (writable.some((prefix) => filter.startsWith(prefix))) return [filter];
  return writable.filter((prefix) => prefix.startsWith(filter));
}

const isDeletion = ({ kind }) => kind === 'deleted';

/** Return the last change of each key without a TTL: deletions first, and then the newest first. */
async function readLastChanges(filter) {
  const read = (prefix) => request('GET', `/v1/history?prefix=${prefix}`);
  const answers = await Promise.all(wantedPrefixes(filter).map(read));
  const changes = answers.flatMap((answer) => answer.changes);
  // The history does not record that a deleted key was created again with a TTL.
  const revisions = new Map(
    [...(state.keys?.rows.values() ?? [])].map((row) => [row.key, row.revision]),
  );
  const isBack = (change) => isDeletion(change) && revisions.get(keyOf(change)) > change.revision;
  return [...new Map(changes.map((change) => [keyOf(change), change])).values()]
    .filter((change) => change.kind !== 'got_ttl' && !isBack(change))
    .sort((a, b) => isDeletion(b) - isDeletion(a) || b.revision - a.revision);
}

class RecentChanges extends PageElement {
  /** The last answer: `{ filter, changes, time }`, or `{ filter, problem }`. */
  #shown = null;
  #isLoading = false;
  #knownWriteCount = 0;

  async #load() {
    if (this.#isLoading) return;
    this.#isLoading = true;
    this.#knownWriteCount = writeCount;
    const filter = state.keyPrefix;
    this.#shown = await readLastChanges(filter).then(
      (changes) => ({ filter, changes, time: new Date().toLocaleTimeString('en-GB') }),
      ({ detail }) => ({ filter, problem: `The changes cannot be read: ${detail}` }),
    );
    this.#isLoading = false;
    delayAnswers(); // another key may be under the finger now
    this.draw();
  }

  #putBack(change) {
    const key = keyOf(change);
    this.querySelector('.refresh').focus({ preventScroll: true });
    putBack(key, { key, name: nameOf(change), entry: entryBefore(change) });
  }

  #changeView(change) {
    const [before, after] = [entryBefore(change), entryAfter(change)];
    const canReturn = isDeletion(change) && exists(before) && mayPutBack(keyOf(change));
    return html`<li><div><b>${nameView(nameOf(change))}</b>
      <p>${exists(before) ? html`<del>${shortValueView(before)}</del>` : ''} ${exists(after) ? shortValueView(after) : ''}</p>
      <small>${describeChange(change)}</small></div>
      ${canReturn ? answerButton('Put back', () => this.#putBack(change)) : ''}</li>`;
  }

  view() {
    if (this.#shown?.filter !== state.keyPrefix || this.#knownWriteCount !== writeCount)
      this.#load();
    if (!this.#shown) return html`<p>Loading…</p>`;
    const { changes = [], time, problem } = this.#shown;
    const summary = `${changes.length ? 'The last change of each key' : 'No changes are known'}, as of ${time}.`;
    return html`<p class="row"><small class=${problem ? 'notice' : ''}>${problem ?? summary}</small>
        <button class="refresh" @click=${this.#load}>Refresh</button></p>
      <ol aria-label="Recent changes">${changes.slice(0, SHOWN_COUNT).map((change) => this.#changeView(change))}</ol>
      <small>Older changes may be missing. To find a key, type its beginning into the filter.</small>`;
  }
}

customElements.define('raft-recent-changes', RecentChanges);
