// The headline, the nodes with their LEDs and connections, and the leaders of the last two minutes.
import { connectionView, ledSymbol, ledView, nodePositions, percent, termDial } from './drawing.js';
import { formatCount, help, html, PageElement, state } from './gateway.js';
import { servicesView } from './services.js';
import { store, stored } from './storage.js';

// ---------------------------------------------------------------------------------------------
// The headline

const HALF_DAY_MS = 43_200_000;

/** Return since when a member has been silent, such as "22:14" or "21 Dec, 22:14", by the browser's clock. */
function silentSince({ at_ms: atMs, silent_ms: silentMs, silent_at_least: isAtLeast }) {
  const day = silentMs < HALF_DAY_MS ? {} : { day: 'numeric', month: 'short' };
  const time = new Date(Date.now() - (state.nowMs() - atMs) - silentMs)
    .toLocaleString('en-GB', { ...day, hour: '2-digit', minute: '2-digit' });
  return isAtLeast ? `at least ${time}` : time;
}

const listOf = (names) => new Intl.ListFormat('en-GB').format(names);

/** Name the silent members, and say how many more may fail. '' if all are heard. */
function warning({ cluster, isDisconnected }) {
  if (isDisconnected || !cluster?.silent.length) return '';
  const { silent, quorum: { spare } } = cluster;
  const since = silentSince(cluster);
  const sentence = silent.length > 1 ? `${listOf(silent)} are silent, the first since ${since}.` : `${silent[0]} has been silent since ${since}.`;
  if (spare === null) return sentence;
  return `${sentence} ${spare ? `${spare} more may fail.` : 'The next failure stops all writes.'}`;
}

/** Return a title and a sentence that describe the state of the cluster. */
function summary({ cluster, isDisconnected, isResuming, refusal }) {
  if (isResuming) return ['Connecting…', cluster ? 'The page shows the last known state.' : ''];
  if (refusal) return ['Not connected', `${refusal[0].toUpperCase()}${refusal.slice(1)}. This page tries again.`];
  if (!cluster) return isDisconnected ? ['No answer', 'This gateway does not answer. Trying again.'] : ['…', ''];
  const { nodes, quorum, home } = cluster;
  const nameOf = (id) => nodes.find((node) => node.id === id)?.name;
  if (isDisconnected && home === null) return ['raftpi show does not answer', 'The page shows the last known state. Each start of it prints a new link.'];
  if (isDisconnected) return [`${nameOf(home)} does not answer`, 'The page shows the last known state. Trying again.'];
  if (!quorum.has) return ['No quorum', `Writes fail until ${quorum.needed} nodes can reach each other.`];
  if (!cluster.leader) return ['Election', 'The nodes are electing a leader.'];
  if (cluster.health?.problems.some(({ id }) => id === 'no_writes')) return ['No writes', `${nameOf(cluster.leader)} leads, but no quorum stores its writes.`];
  const followers = nodes.filter(({ lamp }) => lamp.color === 'green').map((node) => node.name);
  const problems = nodes.filter((node) => node.lamp.color === 'red' && (node.online || !cluster.silent.includes(node.name)))
    .map((node) => `${node.name} ${node.lamp.meaning.replace(/^(?!needs)/, 'is ')}.`);
  const following = followers.length
    ? `${listOf(followers)} follow${followers.length > 1 ? '' : 's'}.` : 'There are no followers.';
  return [`${nameOf(cluster.leader)} leads`, [following, ...problems].join(' ')];
}

function toggleColorScheme() {
  const { style } = document.documentElement;
  const isDark = style.colorScheme ? style.colorScheme === 'dark' : matchMedia('(prefers-color-scheme: dark)').matches;
  style.colorScheme = isDark ? 'light' : 'dark';
  store('color-scheme', style.colorScheme);
}
document.documentElement.style.colorScheme = stored('color-scheme') ?? '';

/** Put the health and the keys above all else. A user with rights for a few keys has come for those. */
function putKeysFirst() {
  if (document.querySelector('.keys-first')) return;
  const top = Object.assign(document.createElement('div'), { className: 'keys-first' });
  top.append(...document.querySelectorAll('.health, .keys'));
  top.querySelector('.keys header').append(document.createElement('raft-logout'));
  document.body.prepend(top);
}

customElements.define('raft-headline', class extends PageElement {
  isExplaining = false;

  toggleExplanations() {
    this.isExplaining = document.body.classList.toggle('explain');
    this.draw();
  }

  view() {
    const [title, sentence] = summary(state);
    const { cluster, isDisconnected } = state;
    const others = cluster?.home ? cluster.nodes.filter(({ id, url }) => url && id !== cluster.home) : [];
    document.body.classList.toggle('disconnected', isDisconnected);
    if (cluster?.can.prefixes) putKeysFirst();
    return html`<div role="status"><h1>${title}</h1><p>${sentence}</p><p class="notice">${warning(state)}</p></div>
      ${isDisconnected && !state.isResuming && others.length ? html`<nav aria-label="Dashboards of the other nodes">Go to ${others.map(({ name, url }) => html`
        <a href=${url}>${name}</a> `)}</nav>` : ''}
      <p class="row"><button aria-pressed=${this.isExplaining} @click=${this.toggleExplanations}>Explain</button>
      <button class="color-scheme" @click=${toggleColorScheme}>Light / dark</button>${cluster?.can.prefixes ? '' : html`<raft-logout></raft-logout>`}</p>`;
  }
});

// ---------------------------------------------------------------------------------------------
// Connections between the nodes

// The leader's status does not show which messages it sends. They follow from the roles.
const SILENCE_MS = 700; // so long a new leader may not have received anything from a follower

/** Return the kind of message that `from` sends to `to`. The votes for a new leader are shown for some seconds. */
function messageKind(from, to, isNewLeader) {
  const isCandidate = (node) => (isNewLeader && node.role === 'leader') || /candidate/.test(node.role);
  if (isCandidate(from)) return 'request';
  if (isCandidate(to) && from.voted_for === to.id) return 'vote';
  if (from.role === 'leader') return 'heartbeat';
  return to.role === 'leader' ? 'reply' : '';
}

// The words in a node's `mischief`, as in formats/fixed_texts.py.
const BLOCKED_BOTH_WAYS = 'cut off from';
const BLOCKED_IN = 'hears nothing of';
const BLOCKED_OUT = 'says nothing to';

/** Whether a drill has `node` drop messages from or to `other`. The node's own description names the others. */
const dropsMessages = (node, words, other) => RegExp(`(${BLOCKED_BOTH_WAYS}|${words})[^;]* ${other.name}(,|;|$)`).test(node.mischief);

/** Return one connection for each direction, with its `state` (open, idle, silent, cut, offline) and the `message` to draw. */
function connections(nodes, isNewLeader) {
  const found = [];
  for (const to of nodes) {
    for (const from of nodes) {
      if (from === to) continue;
      const received = to.heard.find((peer) => peer.id === from.id);
      const message = messageKind(from, to, isNewLeader);
      let connectionState = received?.lately ? 'open' : 'silent';
      if (!from.online || !to.online) connectionState = 'offline';
      else if (dropsMessages(from, BLOCKED_OUT, to) || dropsMessages(to, BLOCKED_IN, from)) connectionState = 'cut';
      else if (message && connectionState === 'silent' && (received?.ms_ago ?? Infinity) > SILENCE_MS) connectionState = 'cut';
      // Followers have nothing to say to each other, so their silence is no fault.
      else if (!message && [from, to].every(({ lamp }) => lamp.color !== 'red')) connectionState = 'idle';
      found.push({ from, to, state: connectionState, message: { open: message, cut: 'cut' }[connectionState] });
    }
  }
  return found;
}

// ---------------------------------------------------------------------------------------------
// Nodes

const NEW_LEADER_MS = 3200; // two runs of the animation of a message

/** Return since when a node has been silent. Of several, only the longest silence is known. */
function silence({ name }) {
  const { cluster } = state;
  if (!cluster.silent.includes(name)) return '';
  return cluster.silent.length > 1 ? 'silent' : `silent since ${silentSince(cluster)}`;
}

const SHORT_NOTICE_LENGTH = 40; // every card has room for so many characters

/** Whether the cards fit on a circle. With a long text, only three do, and only on a wide screen. */
const fitOnCircle = (nodes) => nodes.every((node) => !(node.needs_person?.length > SHORT_NOTICE_LENGTH))
  || (nodes.length <= 3 && matchMedia('(min-width: 80rem)').matches);

const SHOWN_INDEX_LENGTH = '123,456'.length;

/** The last index of a log and of the longest log. After a restore they have 13 digits, so equal leading groups are left out. */
function logView({ last_index: last, highest_index: highest }) {
  const [own, longest] = [last, highest].map(formatCount);
  const leading = longest.slice(0, -SHOWN_INDEX_LENGTH).match(/\d+,/g) ?? [];
  const common = own.length === longest.length ? leading.map((_, i) => leading.slice(0, i + 1).join('')).findLast((start) => own.startsWith(start)) : undefined;
  const shorten = (text) => (common ? `…${text.slice(common.length)}` : text);
  return html`log <b title=${own}>${shorten(own)}</b><wbr>/${shorten(longest)}`;
}

const nodeView = (node, { x, y }, caughtUp) => html`
  <article class="node" data-node=${node.id} aria-label=${node.name} .style="left:${percent(x)};top:${percent(y)};--y:${y}">
    ${ledView(node.lamp)}
    <h2>${node.name}</h2>
    <p><b>${ledSymbol(node.lamp)} ${node.lamp.meaning}</b></p>
    <p class="log">${logView(node)} <span>term ${node.term}</span></p>
    <progress .value=${caughtUp} aria-label="How far ${node.name} has caught up"></progress>
    <p class="notice">${node.needs_person || node.mischief || silence(node)}</p>
    ${servicesView(node.name)}
  </article>`;

/** Return for each node whether it is in contact with the leader. */
function inContact({ nodes, leader }) {
  const received = nodes.find((node) => node.id === leader)?.heard;
  return nodes.map(({ id, lamp }) => lamp.color !== 'red' && received?.find((peer) => peer.id === id)?.lately !== false);
}

/** Return the text in the ring. It counts the ring's voters, for `quorum.alive` keeps a silent node for some seconds. */
function describeQuorum({ nodes, quorum }, contacts) {
  const count = quorum.has ? nodes.filter(({ standing }, i) => contacts[i] && standing !== 'learner').length : quorum.alive;
  return `${count < quorum.needed ? 'no ' : ''}quorum ${Math.min(count, quorum.alive)}/${quorum.voters}`;
}

customElements.define('raft-nodes', class extends PageElement {
  greatestLag = 0;

  /** Return for each node how much it has caught up, from 0 to 1, compared with the greatest lag since all were up to date. */
  caughtUp(nodes) {
    // Under load, each node lacks the newest entries for a moment.
    const usualLag = 10 + (state.samples.at(-1)?.puts_per_s ?? 0);
    const lags = nodes.map((node) => Math.max(0, node.highest_index - node.last_index - usualLag / 5));
    this.greatestLag = Math.max(...lags) ? Math.max(usualLag, this.greatestLag, ...lags) : usualLag;
    return lags.map((lag) => 1 - lag / this.greatestLag);
  }

  view() {
    if (!state.cluster) return '';
    const { nodes, term } = state.cluster;
    const contacts = inContact(state.cluster);
    const positions = nodePositions(nodes.length);
    const positionOf = new Map(nodes.map((node, i) => [node, positions[i]]));
    const isNewLeader = state.nowMs() - state.terms.at(-1)?.at_ms < NEW_LEADER_MS;
    const drawn = connections(nodes, isNewLeader).map((one) => connectionView(one, positionOf));
    const caughtUp = this.caughtUp(nodes);
    return html`<div class="nodes ${nodes.length > 3 ? 'many-nodes' : ''} ${fitOnCircle(nodes) ? '' : 'as-list'} ${state.services.count ? 'with-services' : ''}"
      .style="--node-count:${nodes.length};--service-count:${state.services.count}">
      <svg class="links" aria-hidden="true">${drawn.map(([line]) => line)}</svg>${drawn.map(([, message]) => message)}
      ${termDial(term, describeQuorum(state.cluster, contacts), contacts, positions.reduce((sum, { y }) => sum + y / nodes.length, 0))}
      ${nodes.map((node, i) => nodeView(node, positions[i], caughtUp[i]))}</div>
      ${help('nodes', '● heartbeat, ○ reply, ? vote request, ✓ vote, ✕ cut connection. Followers send each other nothing, so their lines are thin. The animation is much slower than the real messages. The bar shows how far a node has caught up with the log.')}`;
  }

  /** Start all animations at the same time, so that the LEDs blink together like the real ones. */
  afterDraw() {
    for (const animation of this.getAnimations({ subtree: true })) if (animation.startTime) animation.startTime = 0;
  }
});

// ---------------------------------------------------------------------------------------------
// Leaders of the last two minutes

const TERMS_SHOWN_MS = 120_000;
// Samples come once a second. A leader is no longer shown if its last sample is older than this.
const LAST_SAMPLE_MS = 1500;

customElements.define('raft-terms', class extends PageElement {
  view() {
    const { cluster, samples, terms } = state;
    const now = state.nowMs();
    const percentAt = (atMs) => 100 * Math.max(0, 1 - (now - atMs) / TERMS_SHOWN_MS);
    const bars = terms.map(({ term, leader, at_ms: from }, i) => {
      const next = terms[i + 1]?.at_ms ?? now;
      // A leader that went offline leads no longer, even if there is no new leader yet.
      const lastSeen = samples.findLast((one) => one.leader === leader && one.at_ms < next)?.at_ms ?? from;
      return { term, leader, left: percentAt(from), right: percentAt(Math.min(next, lastSeen + LAST_SAMPLE_MS)) };
    });
    return html`<dl class="terms">${cluster?.nodes.map(({ id, name }) => html`
      <dt>${name}</dt><dd>${bars.map(({ term, leader, left, right }) => (leader === id && right ? html`
        <span .style="left:${left}%;width:${right - left}%">term ${term}</span>` : ''))}</dd>`)}</dl>
      ${help('terms', 'The leaders of the last two minutes, each with its term.')}`;
  }
});
