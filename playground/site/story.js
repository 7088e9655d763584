// The large button that kills the leader, and sentences that say what happens now.
import { kill, settings } from './cluster.js';
import { html, PageElement, redraw, request, state } from './static/gateway.js';

const DOWN_MS = 6000;
const BACK_MS = 30_000; // a killed node that is not back after this time was ended in another way
const STALL_MS = 1000; // on a busy computer, a node can be offline this long without a fault
const WRITE_INTERVAL_MS = 100;
const COUNTER_TTL_S = 60; // removes the key if the page cannot
const LATE = 'This page is late with the news from the nodes, as happens on a busy computer. It shows the last known state.';
const WORDS = ['No', 'One', 'Two', 'Three', 'Four', 'Five', 'Six', 'Seven'];

const list = new Intl.ListFormat('en-GB');
const namesOf = (nodes) => list.format(nodes.map((node) => node.name));
const verb = (nodes, singular, plural) => `${namesOf(nodes)} ${nodes.length > 1 ? plural : singular}`;
const inWords = (count) => WORDS[count].toLowerCase();
const nameOf = (id) => state.cluster.nodes.find((node) => node.id === id).name;
export const isDrillRunning = () => state.drill && !['done', 'ended'].includes(state.drill.phase);
/** Return the nodes that neither lead nor follow. */
const missingNodes = () => state.cluster.nodes.filter(({ lamp }) => !['blue', 'green'].includes(lamp.color));

/**
 * Count in one key until `isOver()`, and read the key after each write to see whether a confirmed one is missing.
 * Delete the key, and return `{ writtenCount, lostCount }`.
 */
async function countUntil(isOver) {
  const key = `playground/counter-${Math.random().toString(36).slice(2, 6)}`;
  const result = { writtenCount: 0, lostCount: 0 };
  const pause = () => new Promise((resolve) => { setTimeout(resolve, WRITE_INTERVAL_MS); });
  for (let value = 1; !isOver(); value++) {
    try {
      const written = await request('POST', '/v1/transaction', { operations: [{ op: 'set', key, value: `${value}` }], ttl_s: COUNTER_TTL_S });
      await pause();
      const { items } = await request('POST', '/client/submit', { op: 'list', prefix: key });
      result.writtenCount++;
      if (!items.some(({ revision }) => revision >= written.revision)) result.lostCount++;
    } catch {
      await pause();
    }
  }
  request('POST', '/client/submit', { op: 'del', key }).catch(() => {});
  return result;
}

/** Return the state of the cluster, whatever has caused it. */
function describeCluster() {
  const { nodes, quorum, leader } = state.cluster;
  const online = nodes.filter((node) => node.online);
  const missing = missingNodes();
  if (!quorum.has) {
    const left = online.length ? `Only ${verb(online, 'is', 'are')} left. That is` : 'No node is running. There is';
    return `${online.length < quorum.needed ? left : 'The nodes cannot reach each other. There is'} no majority of ${inWords(nodes.length)},
      so nothing can be changed. Otherwise two parts of a cluster could decide differently.`;
  }
  if (!leader) return 'No node leads. Changes wait until a majority has elected a leader.';
  if (missing.length) {
    return `${verb(missing, 'does', 'do')} not take part at the moment. ${missing.some(({ id }) => id === leader) || nodes.length - missing.length < quorum.needed
      ? 'Changes wait until a majority follows a leader.' : `The others are a majority, so ${nameOf(leader)} accepts changes.`}`;
  }
  if (isDrillRunning()) return `${nameOf(leader)} leads, and the others follow.`;
  return `${WORDS[settings.count]} nodes keep the same data, so that ${inWords((settings.count - 1) / 2)} of them may fail.
    One of them leads: it accepts all changes. Kill it, and see what the others do.`;
}

customElements.define('raft-story', class extends PageElement {
  victims = new Set(); // the ids of the nodes that were killed, until all are back
  killed = null; // the last kill: { id, term, atMs }, by the gateway's clock
  result = null; // { victims, drillId, writtenCount, lostCount, offlineAtMs }, until the next fault

  connectedCallback() {
    this.replaceChildren(); // what was shown while the page was loading
    super.connectedCallback();
  }

  /** Return the elections since the last kill, each `{ leader, at_ms }`. */
  get elections() {
    return state.terms.filter(({ term }) => term > this.killed.term);
  }

  async kill() {
    const { leader, term } = state.cluster;
    if (!leader) return; // the button is disabled only with the next picture
    const isFirst = !this.victims.size;
    this.victims.add(leader);
    this.killed = { id: leader, term, atMs: state.nowMs() };
    this.result = null;
    kill(leader, DOWN_MS);
    redraw();
    if (!isFirst) return;
    let areBack = false;
    const counts = await countUntil(() => {
      areBack = this.elections.length && !missingNodes().some(({ id }) => this.victims.has(id));
      return areBack || state.nowMs() - this.killed.atMs > BACK_MS;
    });
    const victims = state.cluster.nodes.filter(({ id }) => this.victims.has(id));
    if (areBack) this.result = { ...counts, victims, drillId: state.drill?.id };
    this.victims.clear();
    redraw();
  }

  /** Return what has happened since the last kill, or '' if that does not explain the state of the cluster. */
  describeKill() {
    const { nodes, quorum, leader } = state.cluster;
    if (this.result && leader && !missingNodes().length) {
      const { victims, writtenCount, lostCount } = this.result;
      return `${verb(victims, 'is back, and has received what it', 'are back, and have received what they')} missed.
        ${writtenCount ? `This page has made ${writtenCount > 1 ? `${writtenCount} writes` : 'one write'} meanwhile, and ${lostCount || 'none'} ${lostCount > 1 ? 'are' : 'is'} lost.` : ''}`;
    }
    const others = nodes.filter(({ id }) => !this.victims.has(id));
    if (!this.victims.size || !quorum.has || others.some(({ lamp }) => lamp.color === 'red')) return '';
    const killed = `You have killed ${nameOf(this.killed.id)}, the leader.`;
    const [election] = this.elections;
    if (!election) return `${killed} The others no longer hear it, and elect another one.`;
    if (election.leader !== leader) return '';
    const dead = nodes.filter((node) => !node.online);
    return `${killed} ${((election.at_ms - this.killed.atMs) / 1000).toFixed(1)} seconds later, a majority had elected ${nameOf(leader)},
      and it accepts changes. ${dead.length && state.nowMs() - this.killed.atMs < DOWN_MS ? `${namesOf(dead)} will be back in a moment.` : ''}`;
  }

  view() {
    const { cluster, drill, isDisconnected } = state;
    if (!cluster) return '';
    if (isDrillRunning() || drill?.id !== this.result?.drillId || state.nowMs() - this.result?.offlineAtMs > STALL_MS) this.result = null;
    if (this.result) this.result.offlineAtMs = cluster.nodes.every((node) => node.online) ? undefined : this.result.offlineAtMs ?? state.nowMs();
    const sentence = isDrillRunning() ? `Fault injection: ${drill.title}. ${describeCluster()}` : this.describeKill() || describeCluster();
    return html`<p role="status">${isDisconnected ? LATE : sentence}</p>
      <button class="primary" ?disabled=${!cluster.leader || isDisconnected} @click=${this.kill}>Kill the leader</button>`;
  }
});
