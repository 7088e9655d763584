// What a visitor can do to a live run: the menu of a node, link or message, and the bar of tools.
// playground/python/simulation/actions.py has the texts of the actions.
import { html } from '../static/vendor/lit-html.js';
import { messageView } from './message.js';
import { isOff, newestLeader, nodesAt } from './node.js';

const NODE_COUNTS = [1, 2, 3, 4, 5, 6, 7];

/** The next write. Unless the visitor has typed a value, it is the number of this write. */
const draft = { key: 'x', value: null };
const nextValue = ({ recording, step }) => draft.value ?? String(1 + recording.actionsAt(step).filter((text) => text.startsWith('write ')).length);
const quoted = (text) => (/^[\w.-]+$/.test(text) ? text : JSON.stringify(text));
const writeAction = (moment, id) => `write ${id} ${quoted(draft.key)} ${quoted(nextValue(moment))}`;

export const isMember = (leader, id) => [...leader.voters, ...leader.learners].includes(id);

// ---------------------------------------------------------------------------------------------
// Menus. Each function returns the actions as [label, text], and false for those that are not possible now.

function nodeActions(moment, id) {
  const nodes = nodesAt(moment);
  const node = nodes.find((one) => one.id === id);
  const leader = newestLeader(nodes);
  return [
    ...(!isOff(node) ? [
      [`Write ${draft.key}=${nextValue(moment)}`, writeAction(moment, id)],
      node.timer && ['Let its timer expire', `timeout ${id}`],
      ['Kill the process', `kill ${id}`],
      ['Cut the power', `power ${id}`],
      !node.is_armed && ['Cut the power before its next sync', `power-before-sync ${id}`],
    ] : [['Start', `start ${id}`]]),
    node.is_unplugged ? ['Plug the cable in', `plug ${id}`] : ['Pull the cable', `unplug ${id}`],
    leader && (isMember(leader, id) ? ['Remove from the cluster', `remove ${id}`] : ['Add to the cluster', `add ${id}`]),
  ];
}

function linkActions({ recording, step }, [a, b]) {
  const unplugged = recording.statesAt(step).filter(({ id, is_unplugged: isUnplugged }) => isUnplugged && (id === a || id === b));
  if (unplugged.length) return unplugged.map(({ id }) => [`Plug the cable of ${recording.nameOf(id)} in`, `plug ${id}`]);
  return [recording.cutAt(step).includes(`${a} ${b}`) ? ['Repair the link', `join ${a} ${b}`] : ['Cut the link', `cut ${a} ${b}`]];
}

const messageActions = ({ recording, step }, id) => [recording.inFlightAt(step).some((one) => one.id === id) && ['Drop', `drop ${id}`]];

/** The menu of a selection. Without `act`, it only shows the fields of a message. */
export function menuView(moment, { node, link, message }, act) {
  const names = (link ?? [node]).map((id) => moment.recording.nameOf(id));
  let [title, actions] = ['Message', () => messageActions(moment, message)];
  if (node) [title, actions] = [names[0], () => nodeActions(moment, node)];
  if (link) [title, actions] = [`Link between ${names.join(' and ')}`, () => linkActions(moment, link)];
  return html`<div class="menu" role="dialog" aria-label=${title} tabindex="-1">
    ${node || link ? html`<h2>${title}</h2>` : messageView(moment, message)}
    ${act ? actions().filter(Boolean).map(([label, text]) => html`<button @click=${() => act(text)}>${label}</button>`) : ''}</div>`;
}

// ---------------------------------------------------------------------------------------------
// The bar of tools

function writeView(moment, act) {
  const nodes = nodesAt(moment);
  const target = newestLeader(nodes) ?? nodes.find((node) => !isOff(node)) ?? nodes[0];
  const onSubmit = (event) => {
    event.preventDefault();
    act(writeAction(moment, target.id));
  };
  return html`<form class="write" @submit=${onSubmit}>
    <button>Write to ${moment.recording.nameOf(target.id)}</button>
    <input aria-label="Key" autocapitalize="off" autocorrect="off" spellcheck="false" .value=${draft.key} @input=${(event) => { draft.key = event.target.value; }}> =
    <input aria-label="Value" autocapitalize="off" autocorrect="off" spellcheck="false" .value=${nextValue(moment)} @input=${(event) => { draft.value = event.target.value; }}></form>`;
}

function addButton({ recording, step }, act) {
  const nodes = recording.statesAt(step);
  const leader = newestLeader(nodes);
  const spare = nodes.find(({ condition }) => condition === 'absent') ?? nodes.find(({ id }) => leader && !isMember(leader, id));
  return html`<button aria-disabled=${!spare} @click=${() => spare && act(`add ${spare.id}`)}>Add a member</button>`;
}

function rulesView({ recording, step }, act) {
  const switchView = (label, verb, isOn) => html`<button role="switch" data-word=${verb} aria-checked=${isOn} @click=${() => act(`${verb} ${isOn ? 'off' : 'on'}`)}>${label}</button>`;
  return [switchView('Figure 2 elections', 'figure-2', recording.hasFigure2At(step)), switchView('Pre-vote', 'pre-vote', recording.hasPreVoteAt(step))];
}

/** `begin(fragment)` begins another run. */
function setupView({ recording, seed }, begin) {
  const count = nodesAt({ recording, step: 0 }).length;
  const onSubmit = (event) => {
    event.preventDefault();
    begin(String(new URLSearchParams(new FormData(event.target))));
  };
  return html`<form class="setup row" @submit=${onSubmit}>
    <label>Nodes <select name="nodes">${NODE_COUNTS.map((one) => html`<option ?selected=${one === count}>${one}</option>`)}</select></label>
    <label>Seed <input name="seed" inputmode="numeric" pattern="[0-9]{1,9}" title="A number of up to nine digits" required value=${seed}></label>
    <button>New run</button></form>`;
}

export function toolsView({ moment, live }, { act, begin }) {
  return html`<section class="tools row" aria-label="Actions">
    ${writeView(moment, act)}${addButton(moment, act)}${rulesView(moment, act)}${setupView(live, begin)}</section>`;
}
