// The dialog that shows one key, and changes, adds or deletes it, and the messages after it.
import { html } from '../gateway.js';
import { RowsElement } from '../rows.js';
import { delayAnswers, hintView } from './answers.js';
import { Edit } from './edit.js';
import { fieldText, formView } from './form.js';
import { mayPutBack, putBack } from './history.js';
import {
  hasOpenWrites,
  messageViews,
  removeMessage,
  removeSuccesses,
  showMessage,
} from './messages.js';
import { isQuestion } from './states.js';
import { exists, isSameValue, MISSING } from './store.js';

const focusKeys = () => document.getElementById('keys').focus({ preventScroll: true });

class Editor extends RowsElement {
  /** The `Edit` of the open dialog, or null. */
  edit = null;
  #questionEntry = MISSING;

  constructor() {
    super();
    addEventListener('beforeunload', (event) => {
      if (!this.isConnected || !(this.edit?.hasUnsavedWork || hasOpenWrites())) return;
      event.preventDefault();
      event.returnValue = true; // Chrome before 119 asks only with this
    });
  }

  /** The page removes the editor when the user's token has ended. */
  disconnectedCallback() {
    super.disconnectedCallback();
    this.edit?.stored?.stop();
  }

  get #dialog() {
    return this.querySelector('dialog');
  }

  get #fields() {
    return this.querySelector('form').elements;
  }

  /** Open a row of the table. A phone shows its keyboard only if the field is there at once. */
  open({ key, name, value, revision, shown }) {
    const isWhole = shown === 'all' && !name.endsWith('…');
    this.#begin({ key, name, original: isWhole ? { value, revision } : null });
  }

  /** Open the dialog for a new key, whose name begins with `prefix`. */
  add(prefix) {
    this.#begin({ name: prefix.trim(), original: MISSING });
  }

  #begin(start) {
    this.edit?.send('close');
    const edit = new Edit(start, (event) => this.#update(edit, event));
    this.edit = edit;
    removeSuccesses();
    this.draw();
    this.#dialog.showModal();
    this.querySelector('form').focus(); // and not the button of a message
    if (!edit.isNew) return this.#selectValue();
    this.#fields.key.value = edit.name;
    this.#fields.key.focus();
  }

  /** Select a value of one line, so that typing replaces it. */
  #selectValue() {
    const field = this.#fields.value;
    if (field.readOnly) return;
    field.focus();
    field.setSelectionRange(0, field.value.trim().includes('\n') ? 0 : field.value.length);
  }

  /** Show the state of an `Edit` after an event, or after its key has changed. */
  #update(edit, event) {
    if (edit.state === 'closed') {
      if (event) this.#finish(edit);
      return;
    }
    const isAsking = isQuestion(edit.state);
    // With another value, it is another question.
    if (isAsking && (event || !isSameValue(edit.present, this.#questionEntry))) delayAnswers();
    this.#questionEntry = edit.present ?? MISSING;
    this.draw();
    if (event === 'load') this.#selectValue();
    else if (event && isAsking) this.querySelector('.question').focus();
    else if (event === 'answer') this.querySelector('form').focus();
    else if (event === 'back') this.#fields.value.focus();
    if (event === 'fail') this.#scrollTo('[role=alert]');
    else if (event && isAsking) this.#scrollTo('#question');
  }

  #scrollTo(selector) {
    this.querySelector(selector).scrollIntoView({ block: 'nearest' });
  }

  /** Close the dialog, and show the result of its write, which may come later. */
  #finish(edit) {
    const { key, name, result } = edit;
    const wasOpen = edit === this.edit;
    // The user has seen and answered a conflict in an open dialog.
    if (result && !(wasOpen && result.outcome === 'conflict')) {
      showMessage(edit, { key, name, result, action: this.#actionAfter(edit) });
    }
    if (!wasOpen) return;
    this.edit = null;
    this.#dialog.close();
    this.draw();
    // The row that has the focus again is about to go.
    if (result && !exists(result.wanted)) [...this.querySelectorAll('.toast')].at(-1)?.focus();
  }

  /** Return what the message of a closed `Edit` offers, if anything. */
  #actionAfter(edit) {
    const { stored, key, name, original, result } = edit;
    const { replaced } = result;
    const isDeleted = result.outcome === 'committed' && !exists(result.wanted);
    if (isDeleted && replaced && !replaced.expiry && mayPutBack(key)) {
      const undo = () => {
        focusKeys();
        putBack(edit, { key, name, entry: replaced });
      };
      return { label: 'Undo', run: undo };
    }
    if (['pending', 'committed'].includes(result.outcome)) return undefined;
    const run = () => {
      removeMessage(edit);
      // The key may have expired by now, and an entry from the table does not tell its TTL.
      const { expiry } = stored?.lastExisting ?? original;
      this.#begin(
        edit.isNew ? { name, original } : { key, name, original: { ...original, expiry } },
      );
      this.edit.continueAfter(edit);
    };
    return { label: 'Open again', run };
  }

  /** Escape, and the Back button of a phone. */
  #escape(event) {
    if (event.type === 'keydown' && (event.key !== 'Escape' || event.isComposing)) return;
    event.preventDefault();
    if (!event.repeat) this.edit?.escape();
  }

  /** A browser closes the dialog by itself when Back is pressed twice. That answers no question. */
  #stayOpen() {
    if (this.edit && this.isConnected && !this.#dialog.open) this.#dialog.showModal();
  }

  view() {
    const { edit } = this;
    const focusForm = () => this.querySelector('form').focus();
    // Outside the open dialog, the messages would be dimmed and could not be pressed.
    return html`<dialog class="editor" aria-labelledby="edited-key"
        @keydown=${this.#escape} @cancel=${this.#escape} @close=${this.#stayOpen}>
        <div class="messages" data-rows .views=${edit ? messageViews(focusForm, false) : new Map()}></div>
        ${edit && [formView(edit), hintView()]}</dialog>
      <div class="messages" aria-live="polite" data-rows .views=${edit ? new Map() : messageViews(focusKeys)}></div>
      ${edit ? '' : hintView()}`;
  }

  /** Set the field only if its text differs, because that moves the cursor. */
  afterDraw() {
    if (!this.edit) return;
    const text = fieldText(this.edit).replace(/\r\n?/g, '\n');
    const field = this.#fields.value;
    if (field.value === text) return;
    field.value = text;
    // This ends the steps of Ctrl+Z, which would mix the former text into the new text.
    if (!field.readOnly) field.replaceWith(field);
  }
}

customElements.define('raft-editor', Editor);
