// Buttons that answer a question. They take no press that was meant for something else.
import { html, redraw } from '../gateway.js';

// Longer than the pause in a double click, and about as long as it takes to read a short question.
const QUIET_MS = 700;

let timer = 0; // runs until the buttons take an answer
let isPressEarly = false;
let wasClickInDialog = false;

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
  if (event.detail < 2) wasClickInDialog = isInDialog;
  if (isInDialog === wasClickInDialog) return;
  event.preventDefault();
  event.stopPropagation();
}

addEventListener('click', noteClick, { capture: true });
addEventListener('pointerdown', notePress, { capture: true });
addEventListener('keydown', noteKey, { capture: true });

export function answerButton(label, action, className = '') {
  const onClick = () => {
    if (timer === 0 && !isPressEarly) action();
    isPressEarly = false; // a screen reader clicks without a press
  };
  return html`<button type="button" class=${className} aria-disabled=${timer !== 0}
    @click=${onClick}>${label}</button>`;
}
