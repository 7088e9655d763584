// Buttons that answer a question. They take no press that was meant for something else.
import { html, redraw } from '../gateway.js';

// Longer than the pause in a double click, and about as long as it takes to read a short question.
const QUIET_MS = 700;

let timer = 0; // runs until the buttons take an answer
let isPressEarly = false;
let firstClick = {};

/** Take no answer until the user has pressed nothing for a moment. Call it for a new question. */
export function delayAnswers() {
  clearTimeout(timer);
  timer = setTimeout(() => {
    timer = 0;
    redraw();
  }, QUIET_MS);
}

function notePress() {
  isPressEarly = timer !== 0;
  if (isPressEarly) delayAnswers();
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
}

addEventListener('click', noteClick, { capture: true });
addEventListener('pointerdown', notePress, { capture: true });
addEventListener('keydown', noteKey, { capture: true });

export const areAnswersDelayed = () => timer !== 0;

/** Whether the present click came too early to be an answer. Call it once for each click. */
export function isClickEarly() {
  const isEarly = areAnswersDelayed() || isPressEarly;
  isPressEarly = false; // a screen reader clicks without a press
  return isEarly;
}

export function answerButton(label, action, className = '') {
  const onClick = (event) => {
    if (!isClickEarly()) action(event);
  };
  return html`<button type="button" class=${className} aria-disabled=${areAnswersDelayed()}
    @click=${onClick}>${label}</button>`;
}
