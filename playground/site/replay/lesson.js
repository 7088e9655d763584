// The list of lessons, and the captions and the task of the one that is open.
import { html } from '../static/vendor/lit-html.js';
import { isMember } from './actions.js';
import { seconds } from './controls.js';
import { newestLeader, nodesAt } from './node.js';

const SOURCES = {
  'Raft paper': {
    title: 'Ongaro and Ousterhout, “In Search of an Understandable Consensus Algorithm” (extended version)',
    url: 'https://raft.github.io/raft.pdf',
  },
  'Raft thesis': { title: 'Ongaro, “Consensus: Bridging Theory and Practice”', url: 'https://github.com/ongardie/dissertation' },
};
const SOURCE_NAME = new RegExp(`(${Object.keys(SOURCES).join('|')})`);

const sourceLink = (name) => html`<a href=${SOURCES[name].url} title=${SOURCES[name].title} target="_blank">${name}</a>`;
const withLinks = (text) => text.split(SOURCE_NAME).map((part, i) => (i % 2 ? sourceLink(part) : part));

const addressOf = ({ name, timeUs }) => `#lesson=${name}${timeUs ? `&at=${timeUs}` : ''}`;
const nextLesson = ({ leftLesson, lessons }) => lessons[lessons.findIndex(({ name }) => name === leftLesson.name) + 1];
const isAtLastCaption = ({ captions, captionIndex }) => captionIndex === captions.length - 1;

export const lessonListView = ({ lessons }) => html`<h2>Lessons</h2>
  <ol class="choices">${lessons.map((lesson) => html`<li><a href=${addressOf(lesson)}>${lesson.title}</a> ${lesson.summary}</li>`)}</ol>
  ${Object.entries(SOURCES).map(([name, { title }]) => html`<p>The ${sourceLink(name)}: ${title}.</p>`)}`;

/** Go to the next caption, then to the task, then to the next lesson, and after the last lesson to a run of one's own. */
export function goOn(player) {
  const { live } = player;
  if (live.isTask) location.hash = nextLesson(live) ? addressOf(nextLesson(live)) : '';
  else if (isAtLastCaption(player)) location.hash = live.task.link;
  else player.nextCaption();
}

/** Go to the caption before, also from the task. */
export function goBack(player) {
  if (player.live.isTask) location.hash = addressOf(player.live.leftLesson);
  else player.previousCaption();
}

/** Return what the current caption introduces, if it is one of those before which the page hides unexplained parts. */
export const introducedPart = ({ live, captionIndex }) => live?.lesson?.introduced[captionIndex];

/** Return the words that this lesson explains in a later caption. */
const wordsToCome = ({ live, captionIndex }) => Object.keys(live.lesson?.explains ?? {}).filter((word) => live.lesson.explains[word] > captionIndex + 1);

/** Return the words that a student of this lesson or task has not met yet. page.css hides the parts that have them. */
export function unexplainedWords(player) {
  const { live } = player;
  const lesson = live?.isTask ? live.leftLesson : live?.lesson;
  if (!lesson) return [];
  const later = live.lessons.slice(live.lessons.findIndex(({ name }) => name === lesson.name) + 1);
  return [...wordsToCome(player), ...later.flatMap(({ explains }) => Object.keys(explains))];
}

function freeRunView({ isAtEnd, moment, live: { lessons, leftLesson, endUs } }) {
  const nodes = nodesAt(moment);
  const leader = newestLeader(nodes);
  const waiting = leader && nodes.find(({ id, condition }) => condition === 'waiting' && !isMember(leader, id));
  let text = 'Click a node or a link to act on it. To click a message, pause first.';
  if (leftLesson) text = 'You have changed the run, so the lesson has ended. Play, and see what happens now.';
  if (waiting) text = `Members change one at a time. If ${moment.recording.nameOf(waiting.id)} keeps waiting, click it and add it again.`;
  if (isAtEnd) text = `The run ends here, after ${seconds(endUs, 0)}. Go back in time, or begin a new run.`;
  return html`<h2>Your own run</h2>
    <a class="button" href=${addressOf(leftLesson ?? lessons[0])}>${leftLesson ? 'Back to the lesson' : 'First lesson'}</a>
    <p class="caption">${text}</p>`;
}

function captionView(player) {
  const { captions, captionIndex, isPlaying, live } = player;
  // One button for all, so that it keeps the focus to the end.
  let label = isPlaying ? 'Skip' : 'Next';
  if (isAtLastCaption(player)) label = 'Your task';
  return html`<h2>${live.lesson.title} <small>step ${captionIndex + 1} of ${captions.length}</small></h2>
    <button aria-label="Previous" title="Previous" aria-disabled=${player.isAtStart} @click=${() => goBack(player)}>◀</button>
    <button class="primary" @click=${() => goOn(player)}>${label}</button>
    <p class="caption" aria-live="polite">${withLinks(captions[captionIndex].text)}</p>`;
}

function taskView(player) {
  const { live } = player;
  return html`<h2>Your task <small><a href="#${live.task.link}">Start again</a></small></h2>
    <button aria-label="Back to the lesson" title="Back to the lesson" @click=${() => goBack(player)}>◀</button>
    <button @click=${() => goOn(player)}>${nextLesson(live) ? 'Next lesson' : 'Your own run'}</button>
    <p class="caption" tabindex="-1">${live.task.actions} <span><b>What should happen:</b> ${live.task.result}</span></p>`;
}

export function lessonView(player) {
  let view = player.live.isTask ? taskView : freeRunView;
  if (player.live.lesson) view = captionView;
  return html`<section class="lesson panel" aria-label="Lesson">${view(player)}</section>`;
}

export const differenceView = (player) => html`<p class="difference" ?data-early=${wordsToCome(player).length}>
  <b>${sourceLink('Raft paper')} and raftpi:</b> ${withLinks(player.live.lesson.difference)}</p>`;
