// The last change of each key that the user may write, with a way back for deleted keys.
// keys.js loads this file when the list is opened. raftpi/web/live_data.py sends the rows.
import { formatCount, html, isSearching, state, whyNotCurrent } from '../gateway.js';
import { RowsElement } from '../rows.js';
import { excerptView, nameView } from '../values.js';
import { nothing } from '../vendor/lit-html.js';
import { describeChange, mayPutBack, putBack } from './history.js';

/**
 * Return the rows of a table that the filter lets through, the newest first.
 * A pressed row keeps its place and the focus, until the gateway sends the whole table again.
 */
function wantedRows({ rows }) {
  for (const [id, row] of rows) if (row.isDeleted && !row.wasPressed) rows.delete(id);
  return [...rows.values()]
    .filter((row) => row.key.startsWith(state.keyPrefix))
    .sort((a, b) => b.revision - a.revision || (a.name < b.name ? -1 : 1));
}

/** Return a function that tells whether the key in a row of deletions exists again. */
function returnedTest() {
  // The history does not record that a deleted key was created again with a TTL.
  const present = [...(state.keys?.rows.values() ?? [])].filter((row) => !row.isDeleted);
  const revisions = new Map(present.map((row) => [row.key, row.revision]));
  return (row) => row.isDeleted === true || revisions.get(row.key) > row.revision;
}

function rowView(row, isBack) {
  const { key, name, old_value: before, value: after } = row;
  const texts = [before, after].filter((text) => text !== null);
  const onClick = () => {
    row.wasPressed = true;
    if (!isBack) putBack(key, { key, name });
  };
  const button = html`<button aria-disabled=${isBack || nothing} @click=${onClick}>${isBack ? '✓ Is back' : 'Put back'}</button>`;
  return html`<li><div><b>${nameView(name)}</b>
    <p>${before === null ? '' : html`<del>${excerptView(before, texts)}</del>`}
      ${after === null ? '' : html`<span>${excerptView(after, texts)}</span>`}</p>
    <small>${describeChange(row)}</small></div>
    ${row.kind === 'deleted' && mayPutBack(key) ? button : ''}</li>`;
}

function groupView(title, table, rows, isOld, isBack = () => false) {
  if (!rows.length) return '';
  const more = `Only the newest are here. To find another key, type its beginning.`;
  return html`<h3>${title} <small>${formatCount(rows.filter((row) => !isBack(row)).length)}</small></h3>
    <ol class="rows" tabindex="0" aria-label=${title} ?data-stale=${isOld} data-rows
      .views=${new Map(rows.map((row) => [row.key, rowView(row, isBack(row))]))}></ol>
    ${table.more ? html`<small>${more}</small>` : ''}`;
}

function describeEmpty() {
  if (!state.keyPrefix) return 'No changes are known.';
  const isWaiting = [state.deletions, state.changes].some(isSearching);
  return isWaiting ? 'Loading…' : 'No changed key begins like this.';
}

class RecentChanges extends RowsElement {
  #drawnInputs = [];

  /** Most events concern other parts of the page, and there may be hundreds of rows. */
  draw() {
    const inputs = [state.deletions, state.changes, state.keys, state.keyPrefix, whyNotCurrent()];
    if (inputs.every((input, i) => input === this.#drawnInputs[i])) return;
    this.#drawnInputs = inputs;
    super.draw();
  }

  view() {
    const { deletions, changes } = state;
    const whyOld = whyNotCurrent(changes);
    const unknown = html`<p class="notice">The changes are not known. ${whyOld}</p>`;
    if (!deletions || !changes) return whyOld ? unknown : html`<p>Loading…</p>`;
    const isBack = returnedTest();
    const deleted = wantedRows(deletions).filter((row) => row.wasPressed || !isBack(row));
    const changed = wantedRows(changes);
    if (!deleted.length && !changed.length)
      return whyOld ? unknown : html`<p>${describeEmpty()}</p>`;
    return html`<p class="notice">${whyOld && `These are the last known changes. ${whyOld}`}</p>
      ${groupView('Deleted keys', deletions, deleted, whyOld, isBack)}
      ${groupView('Changed keys', changes, changed, whyOld)}`;
  }
}

customElements.define('raft-recent-changes', RecentChanges);
