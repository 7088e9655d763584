// Buttons that answer a question. They take no press that was meant for something else.
import { html, redraw } from '../gateway.js';
import { nothing } from '../vendor/lit-html.js';

// Longer than the pause in a double click, and about as long as it takes to read a short question.
const QUIET_MS = 700;
const TOO_EARLY = 'That press came too soon. Press again.';
const HINT_SHOWN_MS = 3000;

let timer = 0; // runs until the buttons take an answer
let isPressEarly = false;
let firstClick = {};
let hint = '';
let hintTimer = 0;

/** Say for a moment why a press had no effect. */
export function sayIgnored(text) {
  hint = text;
  clearTimeout(hintTimer);
  if (text) hintTimer = setTimeout(() => sayIgnored(''), HINT_SHOWN_MS);
  redraw();
}

export const hintView = () => html`<p class="hint" aria-live="assertive">${hint}</p>`;

/** Take no answer for a moment. Call it for a new question. */
export function delayAnswers() {
  clearTimeout(timer);
  timer = setTimeout(() => {
    timer = 0;
    redraw();
  }, QUIET_MS);
}

function notePress() {
  isPressEarly = timer !== 0;
  if (hint) sayIgnored('');
}

function noteKey(event) {
  if (!['Enter', ' '].includes(event.key)) return;
  // A held Enter would press each button that gets the focus.
  if (event.repeat && event.key === 'Enter' && event.target.closest('button, raft-editor')) {
    event.preventDefault();
  }
  notePress();
}

/** The second half of a double click must not hit what the first half has uncovered or opened. */
function noteClick(event) {
  const isInDialog = event.target.closest('dialog') !== null;
  const button = event.target.closest('dialog button');
  if (event.detail < 2) firstClick = { isInDialog, button };
  if (isInDialog === firstClick.isInDialog && (!button || button === firstClick.button)) return;
  event.preventDefault();
  event.stopPropagation();
  if (event.target.closest('button')) sayIgnored(TOO_EARLY);
}

addEventListener('click', noteClick, { capture: true });
addEventListener('pointerdown', notePress, { capture: true });
addEventListener('keydown', noteKey, { capture: true });

export const areAnswersDelayed = () => timer !== 0;

/** Whether the present click came too early to be an answer, and say so. Call it once a click. */
export function isClickEarly() {
  const isEarly = areAnswersDelayed() || isPressEarly;
  isPressEarly = false; // a screen reader clicks without a press
  if (isEarly) sayIgnored(TOO_EARLY);
  return isEarly;
}

export function answerButton(label, action, className = '') {
  const onClick = (event) => {
    if (!isClickEarly()) action(event);
  };
  return html`<button type="button" class=${className} aria-disabled=${areAnswersDelayed() || nothing}
    @click=${onClick}>${label}</button>`;
}
