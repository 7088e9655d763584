// The health of the whole cluster: the same reasons and remedies as `raftpi status --check`.
import { html, PageElement, state } from './gateway.js';

/** Show what stands between backticks as code. */
const withCode = (text) => text.split('`').map((part, i) => (i % 2 ? html`<code>${part}</code>` : part));

customElements.define('raft-health', class extends PageElement {
  view() {
    if (state.isDisconnected) return html`<h2>The health is not known</h2>`;
    const health = state.cluster?.health;
    if (!health) return html`<h2>Checking the health…</h2>`;
    const title = html`<h2 data-health=${health.state}>${health.summary}</h2>`;
    const notes = (state.cluster.can.prefixes ? [] : health.notes ?? []).map((note) => html`<small>${note}</small>`);
    if (!health.problems.length) return html`${title}${notes}`;
    // During a drill, a list that grows and shrinks would move the buttons below it.
    return html`<details ?open=${!state.cluster.chaos && !state.cluster.can.prefixes}><summary>${title}</summary>
      <ul>${health.problems.map(({ reason, remedy }) => html`
        <li><b>${withCode(reason)}</b> <small>${withCode(remedy)}</small></li>`)}</ul></details>${notes}`;
  }
});
