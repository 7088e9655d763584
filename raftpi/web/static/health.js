// The health of the whole cluster: the same reasons and remedies as `raftpi status --check`.
import { html, PageElement, state } from './gateway.js';

const SYMBOLS = { healthy: '✓', needs_attention: '▲', down: '✗' };

/** Show what stands between backticks as code. */
const withCode = (text) => text.split('`').map((part, i) => (i % 2 ? html`<code>${part}</code>` : part));

customElements.define('raft-health', class extends PageElement {
  view() {
    if (state.isDisconnected) return html`<h2>The health is not known</h2>`;
    const health = state.cluster?.health;
    if (!health) return html`<h2>Checking the health…</h2>`;
    return html`<h2 data-health=${health.state}><span aria-hidden="true">${SYMBOLS[health.state]}</span> ${health.summary}</h2>
      <ul>${health.problems.map(({ reason, remedy }) => html`
        <li><b>${withCode(reason)}</b> <small>${withCode(remedy)}</small></li>`)}</ul>`;
  }
});
