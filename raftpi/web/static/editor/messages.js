// The results of writes. Those that have failed or are unknown stay until the user closes them.
import { html, redraw } from '../gateway.js';
import { nameView } from '../values.js';
import { answerButton, delayAnswers } from './answers.js';
import { exists } from './store.js';

const SUCCESS_SHOWN_MS = 5000;

/** Return a result of `Edit` as `{ outcome, text, detail }`, with the outcomes of the console. */
export function describeResult({ outcome, detail, wanted }) {
  const [busy, done] = exists(wanted) ? ['Saving…', 'Saved'] : ['Deleting…', 'Deleted'];
  const participle = done.toLowerCase();
  if (outcome === 'pending') return { outcome, text: busy };
  if (outcome === 'committed') return { outcome, text: `✓ ${done}` };
  if (outcome === 'unknown') {
    const text = `? Unknown: the key may or may not have been ${participle}.`;
    return { outcome, text: `${text} It is safe to try again.`, detail };
  }
  const reason = outcome === 'conflict' ? 'somebody else has changed this key.' : detail;
  return { outcome: 'failed', text: `✗ Not ${participle}: ${reason}` };
}

/** For each source, such as an `Edit`, its message: `{ key, name, result, action }`. */
const messages = new Map();

function removeMessages(isOver) {
  for (const [source, message] of messages) if (isOver(message)) messages.delete(source);
  redraw();
}

export const removeMessage = (source) => messages.delete(source);

export const removeSuccesses = () => removeMessages(({ result }) => result.outcome === 'committed');

/** Show a message in place of the last one of its source. `action` is `{ label, run }`, if any. */
export function showMessage(source, message) {
  const isSuccess = message.result.outcome === 'committed';
  // The user has dealt with the earlier failures of a key by writing it.
  if (isSuccess)
    removeMessages(({ key, result }) => key === message.key && result.outcome !== 'pending');
  messages.set(source, message);
  if (isSuccess && !message.action) {
    setTimeout(() => removeMessages((one) => one === message), SUCCESS_SHOWN_MS);
  } else {
    delayAnswers();
  }
  redraw();
}

function messageView(message, afterClose, withAction) {
  const { name, result, action } = message;
  const { outcome, text } = describeResult(result);
  const close = () => {
    removeMessages((one) => one === message);
    afterClose();
  };
  const mayClose = action || ['failed', 'unknown'].includes(outcome);
  return html`<p class="toast" data-outcome=${outcome} tabindex="-1">
    <span>${text} <small>${nameView(name)}</small></span>
    ${action && withAction ? answerButton(action.label, action.run) : ''}
    ${mayClose ? answerButton('Close', close) : ''}</p>`;
}

/** Whether a write is under way, or the user has not dealt with its failure. */
export const hasOpenWrites = () =>
  [...messages.values()].some(({ result }) => result.outcome !== 'committed');

/**
 * Return the views of all messages, as rows. `afterClose` is called when the user has closed one.
 * An open dialog shows them without their actions, which would replace it and its typed value.
 */
export const messageViews = (afterClose, withActions = true) =>
  new Map(
    [...messages].map(([source, one]) => [source, messageView(one, afterClose, withActions)]),
  );
