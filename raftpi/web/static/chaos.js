// Fault injection: choose a drill, start it, follow it, and read its result.
import { fetchFile, formatCount, help, html, PageElement, redraw, request, state } from './gateway.js';

const PHASES = { before: 'Preparing', fault: 'Fault active', after: 'Recovering', judging: 'Checking the result' };
const RETRY_MS = 2000;
const ONLY_ADMINS = html`<p class="quiet">Only an admin may inject faults.</p>`;
const SWITCHED_OFF = html`<details class="quiet"><summary>Fault injection is switched off</summary>On your computer, start a second cluster with
  <code>raftpi cluster start --chaos --dir drills</code>, and open its dashboard. On boards, set <code>raftpi_chaos: true</code> in the inventory,
  or <code>chaos.enabled = true</code> in raftpi.toml.</details>`;

/** Return a text that changes whenever the reason for a refusal may be over. */
const situation = ({ cluster, drill, isDisconnected }) => JSON.stringify([
  isDisconnected, cluster.leader, cluster.health?.state, cluster.nodes.map((node) => node.lamp.meaning), drill?.id, !drill?.verdict]);

const currentTerm = ({ term, nodes }) => ({ term, preVotes: nodes.reduce((sum, node) => sum + node.pre_vote_count, 0) });

/** Two curves for the drill "rogue": the real term, and the term that there would be without pre-vote. */
function rogueView({ term_before: before, term_after: after, term_without_pre_vote: without }) {
  const y = (term) => 58 - (55 * (term - before)) / Math.max(without - before, after - before, 5);
  return html`<figure><svg class="curve" viewBox="0 0 100 60" preserveAspectRatio="none" aria-hidden="true">
      <path class="highlight" d="M0 ${y(before)}L100 ${y(without)}"/><path d="M0 ${y(before)}L100 ${y(after)}"/></svg>
    <p class="row"><span class="notice">┄ without pre-vote: term ${without}</span> <span>— real: term ${after}</span></p></figure>`;
}

let files = {}; // of the result that is shown

/** Return URLs for the `report` and the `diagram` of a drill, as soon as they are loaded. A link to the gateway would not send the token. */
function filesOf({ id, verdict }) {
  const drill = JSON.stringify([id, verdict]); // a restarted gateway numbers its drills from 1 again
  if (files.drill !== drill) {
    for (const url of [files.report, files.diagram]) URL.revokeObjectURL(url);
    const loading = { drill };
    files = loading;
    Promise.all([fetchFile(`/v1/drills/${id}`), fetchFile(`/v1/drills/${id}.svg`)]).then((blobs) => {
      [loading.report, loading.diagram] = blobs.map((blob) => URL.createObjectURL(blob));
      redraw();
    }, () => setTimeout(() => { loading.drill = ''; }, RETRY_MS));
  }
  return files;
}

const saidView = (said) => html`<ul>${said.map((line) => html`<li>${line}</li>`)}</ul>`;

const resultView = ({ id, verdict, said }, { report, diagram }, chooseAnother) => html`
  <p class="verdict">${verdict.passed ? '✓' : '✗'} ${verdict.text}</p>
  ${saidView(said)}
  ${verdict.rogue ? rogueView(verdict.rogue) : ''}
  <dl class="verdicts">${[
    ['without a leader', `${formatCount(verdict.leaderless_ms)} ms`],
    ['longest gap between writes', `${formatCount(verdict.longest_gap_ms)} ms`],
    ['confirmed writes', formatCount(verdict.acknowledged_count)],
    ['lost writes', verdict.lost_count < 0 ? '?' : verdict.lost_count],
    ['linearizable', verdict.linearizable],
    ['failed / unknown', `${verdict.failed_count} / ${verdict.unknown_count}`],
  ].map(([name, value]) => html`<div><dt>${name}</dt><dd>${value}</dd></div>`)}</dl>
  ${diagram && html`<details><summary>Show the diagram</summary>
    <a href=${diagram} download="drill-${id}.svg"><img src=${diagram} alt="Writes, leaders and the fault over time"></a></details>`}
  <p class="row">${state.cluster.can.break ? html`<button class="primary" @click=${chooseAnother}>Inject another fault</button>` : ''}
    ${report && html`<a href=${report} download="drill-${id}.json" aria-describedby="help-save">Save the report</a>`}</p>
  ${help('save', 'A JSON file with the settings and everything that was measured.')}`;

const endView = ({ can_end: canEnd }, end) => (canEnd ? html`<button @click=${end} ?disabled=${state.isDisconnected} aria-describedby="help-end">End it now</button>
  ${help('end', 'Removes the fault immediately. The result covers the time until then.')}` : html`<p>Killed nodes stay down until the time is over.</p>`);

/** A running drill, or its result. `rogue` has the terms for the two curves, if they are known. */
const drillView = (drill, rogue, end, chooseAnother) => html`
  <div class="drill" tabindex="-1" data-phase=${drill.phase}>
    <h3>${drill.title}</h3>
    ${drill.verdict ? resultView(drill, filesOf(drill), chooseAnother) : html`<p><b>${PHASES[drill.phase]}</b></p>
      <progress max=${drill.duration_ms} .value=${drill.elapsed_ms} aria-label="Progress"></progress>
      ${saidView(drill.said)}
      ${drill.drill === 'rogue' && rogue ? rogueView(rogue) : ''}
      <p><b>${formatCount(drill.acknowledged_count)}</b> ${drill.acknowledged_count === 1 ? 'write' : 'writes'} confirmed, ${drill.failed_count} failed, ${drill.unknown_count} unknown</p>
      ${state.cluster.can.break ? endView(drill, end) : ''}`}
  </div>`;

customElements.define('raft-drills', class extends PageElement {
  catalogue = [];
  selectedName = 'kill-leader';
  error = null; // `{text, situation}`
  isSending = false;
  isLoaded = false;
  hiddenId = 0; // the finished drill whose result is no longer shown
  termBefore = null;

  /** Send a request; show its error, if any, and return {} then. */
  async send(method, path, body) {
    Object.assign(this, { error: null, isSending: true });
    try {
      return await request(method, path, body);
    } catch ({ detail }) {
      this.error = { text: detail, situation: situation(state) };
      return {};
    } finally {
      this.isSending = false;
      this.draw();
    }
  }

  async loadCatalogue() {
    // A drill that had ended before the page was opened is not shown.
    this.hiddenId = (state.drill?.verdict || state.drill?.phase === 'ended') && state.drill.id;
    this.isLoaded = true;
    ({ catalogue: this.catalogue = [] } = await this.send('GET', '/v1/drills'));
    this.draw();
    if (!this.selected) setTimeout(() => { this.isLoaded = false; }, RETRY_MS);
  }

  get selected() { return this.catalogue.find((kind) => kind.name === this.selectedName); }

  async start(event) {
    event.preventDefault();
    if (this.isSending) return; // a double click
    const form = new FormData(event.target);
    const sides = {};
    for (const { id } of state.cluster.nodes) (sides[form.get(`side${id}`)] ??= []).push(id);
    const { takes } = this.selected;
    const drill = await this.send('POST', '/v1/drills', {
      drill: this.selectedName,
      duration_s: +form.get('duration'),
      nodes: form.getAll('node').map(Number),
      watchdog: form.has('watchdog') || !takes.includes('watchdog'),
      ...(takes.includes('sides') && { sides: Object.keys(sides).sort().map((side) => sides[side]), one_way: form.has('one_way') }),
    });
    if (!drill.id) return;
    state.drill = drill;
    this.draw();
    this.querySelector('.drill').focus();
  }

  chooseAnother() {
    this.hiddenId = state.drill.id;
    this.draw();
    this.querySelector(':checked').focus();
  }

  /** The fields that choose the affected nodes, as far as the selected drill has them. */
  nodeFields() {
    const { nodes, leader } = state.cluster;
    const { takes } = this.selected;
    if (takes.includes('sides')) {
      return html`<fieldset class="row" aria-label="Sides" aria-describedby="help-sides">${nodes.map(({ id, name }) => html`
        <label>${name} <select name="side${id}">${['A', 'B', 'C'].map((side) => html`
          <option ?selected=${side === (id === leader ? 'A' : 'B')}>${side}</option>`)}</select></label>`)}</fieldset>
        ${help('sides', 'Nodes on different sides cannot reach each other. If the leader is alone on its side, the others elect a new leader.')}
        <label><input type="checkbox" name="one_way" aria-describedby="help-way"> One way only</label>
        ${help('way', 'Side A still receives messages from the others, but they receive none from side A.')}`;
    }
    return takes.includes('nodes') ? html`<fieldset class="row" aria-label="Nodes" aria-describedby="help-targets">${nodes.map(({ id, name }) => html`
      <label><input type="checkbox" name="node" value=${id}> ${name}</label>`)}</fieldset>
      ${help('targets', 'The nodes that get the fault. If you select none, the most interesting one is chosen.')}` : '';
  }

  formView() {
    const reason = state.isDisconnected ? 'The gateway does not answer.' : '';
    return html`<form class="drill" @submit=${this.start}><p class="notice">${reason}</p><fieldset class="drill" ?disabled=${reason}>
      <fieldset class="drill-kinds" aria-label="Fault" aria-describedby="about">${this.catalogue.map(({ name, title }) => html`
        <label ?data-checked=${name === this.selectedName}><input type="radio" name="drill" .checked=${name === this.selectedName}
          @change=${() => { Object.assign(this, { selectedName: name, error: null }).draw(); }}>${title}</label>`)}</fieldset>
      <p id="about">${this.selected.help}</p>
      ${this.nodeFields()}
      <p class="row"><label>For <input type="number" name="duration" min="1" max="60" value="5" aria-describedby="help-duration"> seconds</label>
      ${help('duration', 'At most 60. The fault ends automatically, even if you close this page.')}
      ${this.selected.takes.includes('watchdog') ? html`
        <label><input type="checkbox" name="watchdog" checked aria-describedby="help-watchdog"> Restart killed nodes</label>
        ${help('watchdog', 'On: a killed node is restarted immediately, as systemd does it. Off: it stays down until the time is over.')}` : ''}</p>
      <button class="primary" aria-describedby="help-begin">Inject fault</button>
      ${help('begin', 'Meanwhile, some clients write and read. At the end, every answer that they got is checked.')}
    </fieldset></form>`;
  }

  view() {
    const { cluster, drill } = state;
    if (!cluster) return '';
    if (cluster.can.prefixes) return '';
    if (!cluster.chaos) return SWITCHED_OFF;
    if (!this.isLoaded) this.loadCatalogue();
    if (!drill) this.hiddenId = 0; // a restarted gateway numbers its drills from 1 again
    const now = currentTerm(cluster);
    if (drill?.phase === 'before') this.termBefore = now;
    if (this.error?.situation !== situation(state)) this.error = null;
    const before = this.termBefore;
    const isShown = drill && drill.id !== this.hiddenId;
    // A drill that ended before its fault has no result. Its first failure says why.
    const endedEarly = isShown && drill.phase === 'ended' && !drill.verdict;
    return html`<h2>Fault injection</h2><p class="notice" role="alert">${this.error?.text ?? (endedEarly ? drill.said.find((text) => text.startsWith('✗')) : '')}</p>
      ${isShown && !endedEarly ? drillView(
        drill,
        // Without pre-vote, each of these pre-votes would have been an election with a new term.
        before && { term_before: before.term, term_after: now.term, term_without_pre_vote: before.term + now.preVotes - before.preVotes },
        () => this.send('DELETE', '/v1/drills/current'),
        () => this.chooseAnother(),
      ) : this.selected && (cluster.can.break ? this.formView() : ONLY_ADMINS)}`;
  }
});
