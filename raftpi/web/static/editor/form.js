// What the editor's dialog shows in each state of an `Edit`.
import { html } from '../gateway.js';
import { describeValue, endsOf, nameView, valueView } from '../values.js';
import { answerButton, areAnswersDelayed, delayAnswers, isClickEarly } from './answers.js';
import { whyNoText } from './edit.js';
import { mayPutBack } from './history.js';
import { describeResult } from './messages.js';
import { isQuestion } from './states.js';
import { exists } from './store.js';

const MAX_FIELD_ROWS = 10;
const FIELD_COLUMNS = 40;
const HALF_DAY_S = 43_200;
const UNITS_S = { days: 86_400, hours: 3600, min: 60 };

function describeDuration(seconds) {
  const [unit, size] = Object.entries(UNITS_S).find(([, one]) => seconds >= 2 * one) ?? ['s', 1];
  return `${Number((seconds / size).toFixed(1))} ${unit}`;
}

/** Say whether an entry expires. One from the table of keys does not tell. */
function describeExpiry(entry) {
  if (!entry || !exists(entry) || entry.expiry === undefined) return '';
  if (!entry.expiry) return 'The key does not expire.';
  const { ttlS, lease, endsAt } = entry.expiry;
  const dateStyle = ttlS > HALF_DAY_S ? 'medium' : undefined;
  const time = new Date(endsAt).toLocaleString('en-GB', { timeStyle: 'medium', dateStyle });
  const details = `TTL ${describeDuration(ttlS)}, lease ${lease}`;
  return `The key expires at ${time} unless it is renewed (${details}). Saving does not change this.`;
}

/** Name the spaces and line breaks at the ends of a text, which a field does not show. */
function describeEnds(text) {
  const name = (blanks) => {
    const patterns = { space: /[^\S\t\r\n]/g, tab: /\t/g, 'line break': /\r\n?|\n/g };
    return Object.entries(patterns)
      .map(([kind, pattern]) => [kind, blanks.match(pattern)?.length])
      .filter(([, count]) => count)
      .map(([kind, count]) => (count === 1 ? `a ${kind}` : `${count} ${kind}s`))
      .join(' and ');
  };
  const { start, end } = endsOf(text);
  const parts = [start && `begins with ${name(start)}`, end && `ends with ${name(end)}`];
  return start || end ? `The value ${parts.filter(Boolean).join(', and ')}.` : '';
}

/** Return the text for the field. A value that can only be read follows the key. */
export function fieldText(edit) {
  if (!edit.whyReadOnly) return edit.value;
  return edit.present ? describeValue(edit.present) : '';
}

/** The key's present value, if it is not the one in the field, or may be out of date. */
function presentView(edit) {
  const { present, stored, isOvertaken, state } = edit;
  const whyOld = stored?.whyOld;
  if (!present) return html`<p class="notice">${whyOld}</p>`;
  if (!exists(present)) {
    const gone = edit.isNew ? '' : 'This key has been deleted, or has expired.';
    return html`<p class="notice">${gone} ${whyOld}</p>`;
  }
  const isShown = isOvertaken ? !edit.whyReadOnly : isQuestion(state) && edit.hasTyped;
  if (state === 'writing' || !(whyOld || (isShown && state !== 'confirmingEnds'))) return '';
  return html`<figure><figcaption>${whyOld ? 'Its last known value' : 'Its value now'}</figcaption>
    <pre tabindex="0">${valueView(describeValue(present))}</pre>
    <p class="notice">${whyOld}</p></figure>`;
}

/** Return the ways to save a key that is gone. It gets no TTL only if the user chooses that. */
function waysToCreate(edit) {
  const { expiry } = edit.stored.lastExisting ?? edit.original;
  if (expiry === null) return [['Create it again', () => edit.overwrite()]];
  const without = ['Create it without a TTL', () => edit.overwrite()];
  if (!expiry) return [without];
  const label = `Create it with a TTL of ${describeDuration(expiry.ttlS)}`;
  return [[label, () => edit.overwrite(expiry.ttlS)], without];
}

/** Return a click handler that runs `action`, and then moves the focus to "Save" if that is shown. */
const focusingSave = (edit, action) => (event) => {
  const form = event.target.closest('form');
  delayAnswers();
  action();
  if (edit.allows('save')) form.querySelector('.primary').focus();
};

function noUndo({ present, key }) {
  if (present.expiry) return ' There is no Undo for a key with a TTL.';
  return mayPutBack(key) ? '' : ' There is no Undo for this key.';
}

/** For each question its text, and its answers as `[label, action]`. */
const QUESTIONS = {
  confirmingEmpty: (edit) => ({
    text: `Your value is empty${edit.value && ', except for spaces or line breaks'}. Save it anyway?`,
    answers: [
      ['Keep editing', () => edit.send('back')],
      ['Save an empty value', () => edit.saveAs('')],
      ...(edit.value ? [['Save as typed', () => edit.saveAs(edit.value)]] : []),
    ],
  }),
  confirmingEnds: (edit) => ({
    text: `${describeEnds(edit.value)} Programs read that as part of the value.`,
    answers: [
      ['Trim and save', () => edit.saveAs(edit.withoutNewEnds)],
      ['Save as typed', () => edit.saveAs(edit.value)],
    ],
  }),
  conflict(edit) {
    const discard = ['Discard mine', () => edit.send('close')];
    if (!exists(edit.present)) {
      return { text: '✗ Not saved. Create the key?', answers: [...waysToCreate(edit), discard] };
    }
    const reason = edit.isNew ? 'this key exists already' : 'somebody else has changed this key';
    return {
      text: `✗ Not saved: ${reason}.`,
      answers: [['Replace with mine', () => edit.overwrite()], discard],
    };
  },
  confirmingDelete: (edit) => ({
    text: `${edit.isOvertaken ? 'Somebody else has changed this key. ' : ''}Delete this key?${noUndo(edit)}`,
    answers: [
      ['Yes, delete', () => edit.delete()],
      ['Keep it', () => edit.send('back')],
    ],
  }),
  confirmingDiscard: (edit) => ({
    text: 'Your value is not saved. Discard it?',
    answers: [
      ['Keep editing', () => edit.send('back')],
      ['Discard mine', () => edit.send('close')],
    ],
  }),
  confirmingReplace: (edit) => ({
    text: 'Your value is not saved. Replace it with the earlier value?',
    answers: [
      ['Keep editing', () => edit.send('back')],
      ['Use the earlier value', focusingSave(edit, () => edit.takeChosen())],
    ],
  }),
};

// The question takes the place of the buttons, so no answer is where the user has just tapped.
function questionView(edit) {
  const { text, answers } = QUESTIONS[edit.state](edit);
  return html`<div class="question" role="group" aria-labelledby="question" tabindex="-1">
    <p class="notice" id="question">${text}</p>${presentView(edit)}${edit.history?.authorView()}
    <p class="buttons">${answers.map(([label, action], i) => answerButton(label, action, i ? '' : 'primary'))}</p></div>`;
}

function resultView(result) {
  if (!result || result.outcome === 'conflict') return '';
  const { outcome, text, detail } = describeResult(result);
  return html`<p data-outcome=${outcome}>${text} <small>${detail}</small></p>`;
}

function buttonsView(edit) {
  const maySave = edit.original && !edit.whyReadOnly;
  const isCancelled = maySave && !['pending', 'unknown'].includes(edit.result?.outcome);
  // An earlier value moves the focus to "Save", and a long one moves that button under the finger.
  const isDelayed = edit.holdsEarlierValue && areAnswersDelayed();
  const dropEarlyClick = (event) => {
    if (edit.holdsEarlierValue && isClickEarly()) event.preventDefault();
  };
  const saveButton = html`<button class="primary" aria-disabled=${isDelayed || !edit.allows('save')}
    @click=${dropEarlyClick}>Save</button>`;
  const deleteButton = html`<button type="button" aria-disabled=${!edit.allows('askToDelete')}
    @click=${() => edit.send('askToDelete')}>Delete</button>`;
  return html`<p class="buttons">${maySave ? saveButton : ''}
    <button type="button" @click=${() => edit.send('close')}>${isCancelled ? 'Cancel' : 'Close'}</button>
    ${edit.mayDelete ? deleteButton : ''}</p>`;
}

function nameField(edit) {
  const goToValue = (event) => {
    if (event.key !== 'Enter' || event.isComposing) return;
    event.preventDefault();
    event.target.form.elements.value.focus();
  };
  return html`<label>Key <input name="key" required pattern=".*\\S.*" title="The name of the key"
    ?readonly=${!edit.allows('type')} enterkeyhint="next"
    @keydown=${goToValue} @input=${({ target }) => edit.rename(target.value)}
    autocomplete="off" autocapitalize="off" autocorrect="off" spellcheck="false"></label>`;
}

function valueField(edit) {
  const text = fieldText(edit);
  const lineCount =
    text.split('\n', MAX_FIELD_ROWS).length + Math.floor(text.length / FIELD_COLUMNS);
  const saveWithKeys = (event) => {
    if (event.key !== 'Enter' || !(event.ctrlKey || event.metaKey)) return;
    event.preventDefault();
    event.target.form.requestSubmit();
  };
  return html`<label ?hidden=${!edit.original}>${edit.isOvertaken && !edit.whyReadOnly ? 'Your value' : 'Value'}
    <textarea name="value" rows=${Math.min(lineCount, MAX_FIELD_ROWS)}
      class=${lineCount > 1 ? '' : 'one-line'} ?readonly=${edit.whyReadOnly || !edit.allows('type')}
      @keydown=${saveWithKeys} @input=${({ target }) => edit.type(target.value)}
      autocomplete="off" autocapitalize="off" autocorrect="off" spellcheck="false"></textarea></label>`;
}

/** The earlier values. A tap puts one into the field, if the field can hold it. */
function historyView(edit) {
  const take = (value) => focusingSave(edit, () => edit.chooseEarlier(value));
  const mayTake = edit.original && !edit.whyReadOnly;
  return edit.history?.listView((entry) => mayTake && !whyNoText(entry) && take(entry.value));
}

export function formView(edit) {
  const { isNew, name, state, whyReadOnly } = edit;
  const submit = (event) => {
    event.preventDefault();
    edit.save();
  };
  const isAsking = isQuestion(state);
  const keysHint = html`<span class="for-keyboards">Ctrl+Enter saves.</span>`;
  return html`<form data-editor-state=${state} tabindex="-1" @submit=${submit}>
    <h2 id="edited-key" aria-label=${isNew ? 'New key' : name}>${isNew ? 'New key' : nameView(name)}</h2>
    ${isNew ? nameField(edit) : ''}${valueField(edit)}
    ${edit.present ? '' : html`<p>Loading…</p>`}
    ${isAsking ? questionView(edit) : buttonsView(edit)}
    <p class="notice">${state === 'confirmingEnds' ? '' : describeEnds(fieldText(edit))}</p>
    <div role="alert">${resultView(edit.result)}</div>
    <div aria-live="polite">${isAsking ? '' : presentView(edit)}</div>
    ${isAsking ? '' : [edit.history?.authorView(), historyView(edit)]}
    <small>${whyReadOnly} ${describeExpiry(edit.present)} ${whyReadOnly ? '' : keysHint}</small>
  </form>`;
}
