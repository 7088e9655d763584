// Which nodes run in which window, how many there are, and starting again from nothing.
import { COUNTS, change, end, isHere, nodeIds, settings, start } from './cluster.js';
import { answerButton, delayAnswers } from './static/editor/answers.js';
import { help, html, PageElement, redraw, state } from './static/gateway.js';

function toggle(id) {
  if (isHere(id)) end(id);
  else start(id);
  redraw();
}

function openWindow(id) {
  const url = new URL(location);
  url.searchParams.set('node', id);
  open(url, '', 'width=900,height=800');
}

const nodeView = (id) => html`<li class="row"><label><input type="checkbox" .checked=${isHere(id)} @change=${() => toggle(id)}> pi${id}</label>
  <button @click=${() => openWindow(id)} aria-label="Own window for pi${id}">Own window</button></li>`;

customElements.define('raft-windows', class extends PageElement {
  isAsking = false;

  ask(isAsking) {
    this.isAsking = isAsking;
    delayAnswers();
    this.draw();
    this.querySelector(isAsking ? '[aria-labelledby=anew]' : '[aria-describedby=help-anew]').focus();
  }

  questionView() {
    return html`<div role="group" aria-labelledby="anew" tabindex="-1"><p class="notice" id="anew">Delete all keys? This cannot be undone.</p>
      <p class="row">${answerButton('Yes, delete all', () => change({ run: settings.run + 1 }))}${answerButton('Keep them', () => this.ask(false))}</p></div>`;
  }

  view() {
    if (!state.cluster) return '';
    return html`<section class="panel" aria-labelledby="windows"><h2 id="windows">Windows as computers</h2>
        <p>Let a node run in a window of its own. Then close that window, and see what the others do.</p>
        <fieldset><legend>These nodes run in this window:</legend><ul class="row">${nodeIds.map(nodeView)}</ul></fieldset></section>
      <section class="panel" aria-labelledby="cluster"><h2 id="cluster">This cluster</h2>
        <p>All data is in this browser. It is still there after a reload.</p>
        <p class="row"><label>Nodes <select @change=${({ target }) => change({ count: Number(target.value) })}>${COUNTS.map((count) => html`
          <option ?selected=${count === settings.count}>${count}</option>`)}</select></label>
        <button @click=${() => this.ask(true)} aria-describedby="help-anew">Start again from nothing</button></p>
        ${this.isAsking ? this.questionView() : ''}
        ${settings.timing === 'wifi' ? html`<p class="row">The nodes use the slower timing of Wi-Fi.
          <button @click=${() => change({ timing: 'wired' })}>Use the quick timing</button></p>` : ''}
        ${help('anew', 'Deletes the data of all nodes.')}
        <p><a href=${new URL('../replay.html?recording=rogue', import.meta.url)}>Go through a recorded run, step by step</a></p></section>`;
  }
});
