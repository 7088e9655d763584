// Draws the logs of all nodes at one moment of a recording, as a table: a row for each node, a column for each index.
import { ledSymbol } from '../static/drawing.js';
import { html } from '../static/vendor/lit-html.js';
import { isOff, labelsOf, ledOf, newestLeader, nodesAt } from './node.js';

const MIN_COLUMN_COUNT = 5;
const MAX_COLUMN_COUNT = 11;
const TERM_COLOR_COUNT = 6; // in drawing.css
const GAP = 0; // in place of an index: columns are left out here
const PLACES = { memory: 'in memory', disk: 'on disk', committed: 'committed' };

/** Return the last index of a log. A node that is off has only its disk. */
const endOf = (node) => (isOff(node) ? node.durable_index : node.last_index);

/** Return the term of an entry, or undefined if the log does not have it. */
function termAt(node, index) {
  return index > node.snapshot_index && index <= endOf(node) ? node.terms.findLast(([first]) => first <= index)?.[1] : undefined;
}

// ---------------------------------------------------------------------------------------------
// Which columns are shown

/** Return the first index at which two logs have different terms, or Infinity. */
function firstConflict(nodes) {
  const starts = nodes.flatMap((node) => node.terms.map(([first]) => first));
  return Math.min(...starts.filter((index) => new Set(nodes.map((node) => termAt(node, index)).filter(Boolean)).size > 1));
}

/** Return these indexes in order, with a GAP wherever several are missing between them. */
function withGaps(indexes) {
  return [...indexes].sort((a, b) => a - b).flatMap((index, i, sorted) => {
    const missingCount = i ? index - sorted[i - 1] - 1 : 0;
    return missingCount ? [missingCount > 1 ? GAP : index - 1, index] : [index];
  });
}

/** Return the index for each column. Of long logs these are the end, and the places where the logs differ. */
function columnsOf(nodes, progress) {
  const ends = nodes.map(endOf);
  const last = Math.max(MIN_COLUMN_COUNT, Math.max(...ends) + 1);
  const conflict = firstConflict(nodes);
  const byImportance = [
    last, last - 1, conflict, conflict - 1, ...ends, ...progress.map(([, next]) => next), ...ends.map((end) => end + 1),
    ...nodes.map((node) => node.commit_index), ...Array.from({ length: MAX_COLUMN_COUNT }, (_, i) => last - i),
  ];
  const chosen = new Set();
  for (const index of new Set(byImportance)) {
    if (index >= 1 && index <= last && withGaps(new Set([...chosen, index])).length <= MAX_COLUMN_COUNT) chosen.add(index);
  }
  return withGaps(chosen);
}

// ---------------------------------------------------------------------------------------------
// The table

const spoken = (text) => html`<span class="spoken">${text}</span>`;

function placeOf(node, index) {
  if (index <= node.commit_index) return 'committed';
  return index <= node.durable_index ? 'disk' : 'memory';
}

function entryView(recording, node, index) {
  const term = termAt(node, index);
  if (term === undefined) return '';
  const place = placeOf(node, index);
  // A node can know that an entry is committed before it has synced it.
  const isSynced = index <= node.durable_index;
  return html`<div class="entry" data-place=${place} ?data-synced=${isSynced} data-term-color=${term % TERM_COLOR_COUNT}>
    ${spoken('term ')}<b>${term}</b> <small data-label=${recording.labelOf(index, term) ?? ''}>${recording.labelOf(index, term)}</small>
    ${spoken(place === 'committed' && !isSynced ? 'committed, in memory' : PLACES[place])}</div>`;
}

function rowView(recording, node, columns, progress, leader) {
  const [, next, match] = progress.find(([id]) => id === node.id) ?? [];
  const led = ledOf(node);
  const compactedCount = columns.findLastIndex((index) => index !== GAP && index <= node.snapshot_index) + 1;
  const cellView = (index, i) => {
    const isMatched = (index || columns[i + 1] - 1) <= match;
    const marks = html`<i class="marks" ?data-matched=${isMatched} ?data-match=${index !== GAP && index === match} ?data-next=${index === next}></i>`;
    if (i < compactedCount) {
      const text = i ? spoken('snapshot') : html`<span style="width:${compactedCount * 100}%">snapshot</span>`;
      return html`<td><div class="compacted" ?data-last=${i === compactedCount - 1}>${text}</div>${marks}</td>`;
    }
    if (index === GAP) return html`<td class="gap">${endOf(node) > columns[i - 1] ? '…' : ''}${marks}</td>`;
    return html`<td>${entryView(recording, node, index)}${marks}</td>`;
  };
  return html`<tr data-log=${node.id}>
    <th scope="row"><span data-color=${led.color} ?data-pale=${led.color === 'yellow' && !/candidate/.test(node.role)}><i aria-hidden="true">${ledSymbol(led)}</i> ${recording.nameOf(node.id)}</span>${spoken(`, ${labelsOf(node, leader).join(', ')}`)}</th>
    ${columns.map(cellView)}
    ${node === leader ? html`<td class="number" colspan="2"><small>leader</small></td>` : html`<td class="number">${match}</td><td class="number">${next}</td>`}</tr>`;
}

const legendView = (hasProgress) => html`<p class="legend" aria-hidden="true">
  <span><i class="entry" data-place="committed" data-synced data-term-color="2">2</i> its term</span>
  ${Object.entries(PLACES).map(([place, text]) => html`<span><i class="entry" data-place=${place} ?data-synced=${place !== 'memory'}></i> ${text}</span>`)}
  ${hasProgress ? html`<span data-word="match"><i class="marks" data-matched data-match></i> match</span> <span data-word="match"><i class="marks" data-next></i> next</span>` : ''}</p>`;

/** All logs, with the match and next index that the newest leader has for each of them. */
export function logGridView(moment) {
  const { recording } = moment;
  const nodes = nodesAt(moment);
  const leader = newestLeader(nodes);
  const progress = leader?.progress?.filter(([id]) => id !== leader.id) ?? [];
  const columns = columnsOf(nodes, progress);
  const hasProgress = nodes.some((node) => node.progress);
  return html`<div class="log-grid" style="--row-count:${nodes.length}" ?data-progress=${hasProgress}>
    <div><table aria-label="Logs">
      <thead><tr><th scope="col">index</th>
        ${columns.map((index) => html`<th scope="col" ?data-long=${index > 999}>${index === GAP ? html`…${spoken('left out')}` : index}</th>`)}
        <th scope="col" class="number">match</th><th scope="col" class="number">next</th></tr></thead>
      <tbody>${nodes.map((node) => rowView(recording, node, columns, progress, leader))}</tbody>
    </table></div>
    ${legendView(hasProgress)}</div>`;
}
