// Says so if the cluster keeps no leader although nobody disturbs it: then this computer is too busy.
import { areAllRunningHere, change, settings } from './cluster.js';
import { html, PageElement, state } from './static/gateway.js';
import { isDrillRunning } from './story.js';

const CHECK_INTERVAL_MS = 1000;
const KEPT_CHECK_COUNT = 20;
// The first election, or the return of a node, makes fewer checks fail.
const FAILED_CHECK_COUNT = 6;

customElements.define('raft-busy', class extends PageElement {
  checks = []; // for each of the last ones, whether the leader of the check before was still there
  term = 0;
  isBusy = false;

  connectedCallback() {
    super.connectedCallback();
    setInterval(() => this.check(), CHECK_INTERVAL_MS);
  }

  check() {
    const { cluster, isDisconnected } = state;
    const hasKeptLeader = !isDisconnected && Boolean(cluster?.leader) && cluster.term === this.term;
    this.term = cluster?.term;
    // A hidden page gets no events.
    if (document.hidden || isDrillRunning() || !areAllRunningHere()) {
      this.checks = [];
      return;
    }
    this.checks = [...this.checks, hasKeptLeader].slice(-KEPT_CHECK_COUNT);
    const failedCount = this.checks.filter((hasPassed) => !hasPassed).length;
    if (failedCount >= FAILED_CHECK_COUNT) this.isBusy = true;
    if (failedCount === 0 && this.checks.length === KEPT_CHECK_COUNT) this.isBusy = false;
    this.draw();
  }

  view() {
    if (!this.isBusy) return '';
    return html`<p class="row" role="alert">
      <span>This computer is too busy to run the nodes in real time: they keep no leader, or this page is late with their news.
        <a href="../replay.html#lesson=figure-2">The lessons</a> work at any speed.</span>
      ${settings.timing === 'wired' ? html`<button @click=${() => change({ timing: 'wifi' })}>Use the slower timing of Wi-Fi</button>` : ''}</p>`;
  }
});
