// The list of lessons, and the captions of the one that is open.
import { html } from '../static/vendor/lit-html.js';
import { isMember } from './actions.js';
import { seconds } from './controls.js';
import { newestLeader, nodesAt } from './node.js';

const addressOf = ({ name, timeUs }) => `#lesson=${name}${timeUs ? `&at=${timeUs}` : ''}`;
const nextLesson = ({ lesson, lessons }) => lessons[lessons.indexOf(lesson) + 1];
const isAtLastCaption = ({ captions, captionIndex }) => captionIndex === captions.length - 1;

export const lessonListView = ({ lessons }) => html`<h2>Lessons</h2>
  <ol class="choices">${lessons.map((lesson) => html`<li><a href=${addressOf(lesson)}>${lesson.title}</a> ${lesson.summary}</li>`)}</ol>`;

/** Go to the next caption, after the last one to the next lesson, and after that to a run of one's own. */
export function goOn(player) {
  const next = nextLesson(player.live);
  if (isAtLastCaption(player)) location.hash = next ? addressOf(next) : '';
  else player.nextCaption();
}

function freeRunView({ isAtEnd, moment, live: { lessons, leftLesson, endUs } }) {
  const nodes = nodesAt(moment);
  const leader = newestLeader(nodes);
  const waiting = leader && nodes.find(({ id, condition }) => condition === 'waiting' && !isMember(leader, id));
  let text = 'Click a node or a link to act on it. To click a message, pause first.';
  if (leftLesson) text = `You have changed the run, so the lesson has ended. ${leftLesson.task ?? 'Play, and see what happens now.'}`;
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
  if (isAtLastCaption(player)) label = nextLesson(live) ? 'Next lesson' : 'Your own run';
  return html`<h2>${live.lesson.title} <small>step ${captionIndex + 1} of ${captions.length}</small></h2>
    <button aria-label="Previous" title="Previous" aria-disabled=${player.isAtStart} @click=${() => player.previousCaption()}>◀</button>
    <button class="primary" @click=${() => goOn(player)}>${label}</button>
    <p class="caption" aria-live="polite">${captions[captionIndex].text}</p>`;
}

export const lessonView = (player) => html`<section class="lesson panel" aria-label="Lesson">${
  player.live.lesson ? captionView(player) : freeRunView(player)}</section>`;

export const differenceView = ({ difference }) => html`<p class="difference"><b>Paper and raftpi:</b> ${difference}</p>`;
