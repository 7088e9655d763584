// The page replay.html: opens a live run or a recording, and puts the parts of the page together.
import { html, render } from '../static/vendor/lit-html.js';
import { menuView, toolsView } from './actions.js';
import { followWithAddress, keepAddress, writeAddress } from './address.js';
import { clusterView } from './cluster-view.js';
import { controlsView, jumpsView, seconds } from './controls.js';
import { EXAMPLES, fetchRecording, recordingListView, saveRecording } from './files.js';
import { differenceView, goBack, goOn, introducedPart, lessonListView, lessonView, unexplainedWords } from './lesson.js';
import { LiveRun } from './live-run.js';
import { logGridView } from './log-grid.js';
import { nodesAt } from './node.js';
import { Player } from './player.js';
import { Recording } from './recording.js';
import { Selection } from './selection.js';
import { sentenceView } from './sentence.js';

const SHOWN_LINES = 60;
const COPIED = 'The link is copied. It gives the same run to everybody.';
const COPIED_SHOWN_MS = 4000;

const state = {
  player: null,
  isOpening: false,
  // What was opened last can be ready first, as a file that is dropped while Python loads.
  askedNumber: 0,
  shownNumber: 0,
  failedNumber: 0,
  loadingNumbers: new Set(),
  note: '', // that of the example which is open
  notice: '',
  isJournalOpen: false,
  arrivedBytes: 0,
  announcedBytes: 0,
};
const selection = new Selection(draw);
let simulator; // a promise, from the first live run on
let clickedButton;

const openList = () => document.querySelector('dialog[open]');

function tell(notice) {
  state.notice = notice;
  draw();
}

// ---------------------------------------------------------------------------------------------
// Opening

/** Show the `{recording}` or `{live}` run that `load()` returns. If it fails, what was open before stays. */
async function open(load, note = '') {
  const number = ++state.askedNumber;
  state.loadingNumbers.add(number);
  state.isOpening = true;
  selection.close();
  keepAddress(null);
  openList()?.close();
  tell('');
  await state.player?.stop();
  const source = await load().catch((error) => ({ error }));
  state.loadingNumbers.delete(number);
  if (number < state.shownNumber) return;
  state[source.error ? 'failedNumber' : 'shownNumber'] = number;
  state.isOpening = [...state.loadingNumbers].some((other) => other > state.shownNumber);
  if (source.error) {
    tell(source.error.message);
    return;
  }
  state.note = note;
  show(new Player(source, { onChange: draw, onPlay: () => tell(''), onError: ({ message }) => tell(message) }));
}

function show(player) {
  const { live, recording } = player;
  state.player = player;
  document.title = `${recording.title}: raftpi in slow motion`;
  if (live) keepAddress(player);
  const laterError = state.failedNumber > state.shownNumber ? state.notice : '';
  tell([laterError, live?.notice].filter(Boolean).join(' '));
  document.querySelector('.setup')?.reset();
  if (state.isOpening) return;
  document.querySelector(live?.lesson ? '.lesson .primary' : live?.isTask ? '.caption' : 'h1').focus({ preventScroll: true });
  if (live?.lesson || live?.isTask) scrollTo(0, 0);
  if (live && !live.endUs && !live.lesson && !state.notice && !matchMedia('(prefers-reduced-motion: reduce)').matches) player.play();
}

function openFile(file) {
  if (!file) return;
  open(async () => {
    const recording = new Recording(await file.text());
    // No address leads to a file. The browser's Back button leads to what was open before.
    if (location.search || location.hash) history.pushState(null, '', location.pathname);
    return { recording };
  });
}

function showProgress(arrivedBytes, announcedBytes) {
  state.arrivedBytes += arrivedBytes;
  state.announcedBytes += announcedBytes;
  draw();
}

async function openLive(fragment) {
  simulator ??= import('./simulator.js').then(({ Simulator }) => Simulator.start(showProgress), () => {
    throw Error('The simulator could not be loaded. Check the network, and reload the page.');
  });
  return { live: await LiveRun.open(await simulator, fragment) };
}

function openAddress() {
  const name = new URLSearchParams(location.search).get('recording')?.replace(/[.,)]+$/, ''); // the punctuation of a mail
  const fragment = location.hash.slice(1);
  if (name) open(async () => ({ recording: new Recording(await fetchRecording(name)) }), EXAMPLES.get(name)?.note);
  else open(() => openLive(fragment));
}

// ---------------------------------------------------------------------------------------------
// What the visitor does

function begin(fragment) {
  history.pushState(null, '', `#${fragment}`);
  openAddress();
}

async function act(text) {
  const { player } = state;
  const countActions = () => player.recording.actionsAt(Infinity).length;
  const [{ live: { lesson }, reachedUs }, countBefore] = [player, countActions()];
  state.notice = '';
  const isAccepted = player.act(text);
  selection.close();
  if (!await isAccepted || state.isOpening) return;
  // The browser's Back button leads to the lesson, the time or the actions that are dropped. The address is still theirs.
  if (lesson || player.reachedUs < reachedUs || countActions() <= countBefore) history.pushState(null, '', location.href);
  await writeAddress(player);
}

async function copyLink() {
  await writeAddress(state.player);
  try {
    await navigator.clipboard.writeText(location.href);
    tell(COPIED);
    setTimeout(() => state.notice === COPIED && tell(''), COPIED_SHOWN_MS);
  } catch {
    // Without https, there is no clipboard.
    prompt('Copy this link. It gives the same run to everybody.', location.href);
  }
}

/** If the first half of a double click removes its button, the second must not click or select what is there now. */
function guardDoubleClick(event) {
  if (event.detail < 2) clickedButton = event.target.closest('button, a');
  else if (clickedButton && (state.isOpening || !clickedButton.isConnected)) {
    event.preventDefault();
    event.stopPropagation();
  }
}

const KEYS = {
  ArrowLeft: (player) => player.move(-1),
  ArrowRight: (player) => player.move(1),
  Home: (player) => player.goToStep(0),
  End: (player) => player.goToEnd(),
  ' ': (player) => player.toggle(),
};

// The keys of a presenter's remote control.
const LESSON_KEYS = { PageDown: goOn, PageUp: goBack };

function onKey(event) {
  const { player } = state;
  const { key, target } = event;
  if (key === 'Escape') tell('');
  if (!player || state.isOpening || event.altKey || event.ctrlKey || event.metaKey) return;
  if (selection.current) {
    selection.onKey(event);
    return;
  }
  if (LESSON_KEYS[key] && (player.live?.lesson || player.live?.isTask) && !openList()) {
    event.preventDefault();
    LESSON_KEYS[key](player);
  }
  // Lists and text fields have their own keys, and a button is pressed with the space bar.
  if (!KEYS[key] || target.matches('select, form input, dialog, dialog *, .journal ol') || (key === ' ' && target.matches('button, [role=button], summary, input:not([type=range])'))) return;
  event.preventDefault();
  if (!(event.repeat && player.isBusy)) KEYS[key](player);
}

// ---------------------------------------------------------------------------------------------
// The page

/** A button, and the list that it opens. A click on a link or beside the list closes it. */
function listView(title, content) {
  const onClick = ({ target, currentTarget: dialog, clientX: x, clientY: y }) => {
    const { left, right, top, bottom } = dialog.getBoundingClientRect();
    const isBeside = target === dialog && (x < left || x > right || y < top || y > bottom);
    if (isBeside || target.closest('a')) dialog.close();
  };
  return html`<button aria-haspopup="dialog" @click=${({ target }) => target.nextElementSibling.showModal()}>${title}</button>
    <dialog class="panel" aria-label=${title} @click=${onClick}>${content}</dialog>`;
}

function headerView() {
  const live = state.player?.live;
  return html`<header><p><a href="./" title="The playground">raftpi</a> Raft in slow motion</p>
    <nav aria-label="Other runs">
      ${live ? listView('Lessons', lessonListView(live)) : ''}
      ${!live && !state.isOpening ? html`<a class="button" href=${location.pathname}>Live run and lessons</a>` : ''}
      ${listView('Recordings', recordingListView(openFile))}
      <a href="manual/docs/CONCEPTS.md.html#glossary" target="_blank">Glossary</a></nav></header>`;
}

const shareView = ({ live, recording }) => html`<section class="share row" aria-label="This run">
  <small>Trace to ${seconds(live.endUs, 3)}: <code>${live.hash}</code></small>
  <button @click=${copyLink}>Copy link</button>
  <button @click=${() => saveRecording(recording)}>Save recording</button></section>`;

function journalView({ recording, step, live }) {
  const isOpen = state.isJournalOpen || !live;
  const onToggle = ({ target }) => {
    if (live) state.isJournalOpen = target.open;
    draw();
  };
  const lines = isOpen ? recording.journalAt(step, SHOWN_LINES).toReversed() : [];
  return html`<details class="journal panel" ?open=${isOpen} @toggle=${onToggle}><summary>Journal</summary>
    <ol tabindex="0" aria-label="Journal">${lines.map(({ at, node, text }) => html`
      <li data-now=${at === step}><b>${recording.nameOf(node)}</b> ${text}</li>`)}</ol></details>`;
}

function runView(player) {
  const { live, moment } = player;
  const introduced = introducedPart(player);
  // In a recording, only a message has something to show.
  const onSelect = (selected) => (live || 'message' in selected) && selection.open(selected);
  return html`<main class="run" ?inert=${state.isOpening} data-busy=${player.isBusy} ?data-live=${live} ?data-lesson=${live?.lesson}
    ?data-first-lesson=${live?.lesson?.introduced.length} ?data-left-lesson=${live?.leftLesson} ?data-task=${live?.isTask} data-introduced=${introduced ?? 'all'} data-unexplained=${unexplainedWords(player).join(' ')}>
    ${introduced ? html`<div class="sentence"><h1 tabindex="-1">How computers agree</h1></div>` : sentenceView(player, state.note)}
    <div class="side">${live ? lessonView(player) : ''}
      <section class="logs panel" aria-label="Logs" style="--node-count:${nodesAt(moment).length}">${logGridView(moment)}</section>${journalView(player)}</div>
    <section class="cluster" aria-label="Nodes">${clusterView(moment, { selected: selection.current, onSelect, hasTerms: introduced !== 'nodes' })}</section>
    ${live?.lesson ? differenceView(player) : ''}
    ${selection.current ? menuView(moment, selection.current, live && act) : ''}
    ${live ? toolsView(player, { act, begin }) : ''}${controlsView(player)}${jumpsView(player)}${live ? shareView(player) : ''}</main>`;
}

function loadingView() {
  const { isOpening, arrivedBytes, announcedBytes } = state;
  const megabytes = (bytes) => (bytes / 1e6).toFixed(1);
  const text = arrivedBytes < announcedBytes ? `${megabytes(arrivedBytes)} of ${megabytes(announcedBytes)} MB` : 'Starting…';
  return html`<main class="loading"><h1>Raft in slow motion</h1>
    ${isOpening ? html`<progress aria-label="Loading" max=${announcedBytes || 1} value=${arrivedBytes}></progress><p>${text}</p>` : ''}</main>`;
}

function draw() {
  const { player, notice, isOpening } = state;
  player?.hold(Boolean(selection.current) || selection.isPressed);
  if (player?.live && !isOpening) followWithAddress(player);
  render(html`${headerView()}<p class="notice" role="alert" @click=${() => tell('')}>${notice}</p>${player ? runView(player) : loadingView()}`, document.body);
}

addEventListener('hashchange', openAddress);
// Between a file and an example, the fragment does not change.
addEventListener('popstate', () => !location.hash && (location.search || !state.player?.live) && openAddress());
addEventListener('keydown', onKey);
for (const type of ['mousedown', 'click']) addEventListener(type, guardDoubleClick, { capture: true });
addEventListener('dragover', (event) => event.preventDefault());
addEventListener('drop', (event) => {
  event.preventDefault();
  openFile(event.dataTransfer.files[0]);
});
openAddress();
