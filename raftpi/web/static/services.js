// The services on the boards' cards. The gateway makes all texts, with the rule of `raftpi status`.
import { html, PageElement, state } from './gateway.js';

const LARGE_NAME_COUNT = 3; // with more services, their names are smaller
const MOVE_SHOWN_MS = 120_000; // as long as the leaders' terms
const TOGETHER_MS = 10_000; // the locks of one board end within this time

/** Return the services of one board, in a group for each state. */
export const servicesView = (board) => state.services.cards.filter((group) => group.board === board).map((group) => html`
  <div class="services ${group.names.length > LARGE_NAME_COUNT ? 'several-services' : ''}" data-service-state=${group.state}>
    <small>${group.caption}</small><ul>${group.names.map((name) => html`<li>${name}</li>`)}</ul></div>`);

/** Return the sentence on the latest move, while it is recent. */
function latestMove({ events }) {
  const moves = events.filter((event) => event.is_move && state.nowMs() - event.at_ms < MOVE_SHOWN_MS);
  if (!moves.length) return '';
  const latest = moves.at(-1);
  const otherCount = moves.filter((move) => latest.at_ms - move.at_ms < TOGETHER_MS).length - 1;
  return otherCount ? `${latest.text} (+${otherCount} more)` : latest.text;
}

customElements.define('raft-services', class extends PageElement {
  view() {
    const { count, notes } = state.services;
    return count ? html`<p><span class="notice">${notes.join(' ')}</span> <b>${latestMove(state.services)}</b></p>` : '';
  }
});
