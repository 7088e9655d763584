// The dialog that shows one key, and changes, adds or deletes it. Every write is conditional on the revision that was shown.
import { html, PageElement, request, state, whyNotCurrent } from './gateway.js';
import { describeValue, encodeKey, isEnter, mayWrite, nameOf, nameView, textOf } from './values.js';

const SUCCESS_SHOWN_MS = 5000;
const MISSING = { value: '', revision: 0 };

/** The two kinds of write, with the words for their results. `isDone` says whether an entry is what the write asks for. */
const SAVE = { method: 'PUT', busy: 'Saving…', done: 'Saved', failed: 'Not saved', isDone: (entry, value) => entry.revision && entry.value === value };
const DELETE = { method: 'DELETE', busy: 'Deleting…', done: 'Deleted', failed: 'Not deleted', isDone: (entry) => !entry.revision };

/** Return what a route says about a key, or `MISSING`. */
const read = (route, key) => request('GET', `${route}/${key}`).catch((error) => {
  if (error.status === 404) return MISSING;
  throw error;
});

const isSame = (a, b) => ['revision', 'value', 'value_base64'].every((field) => a[field] === b[field]);

/** Return the line ending of a text, or '' if it has several kinds: a text field knows only one. */
function lineEnding(text) {
  if (!text.includes('\r')) return '\n';
  return /[\r\n]/.test(text.replaceAll('\r\n', '')) ? '' : '\r\n';
}

/** Return why the value of `edit` cannot be changed, or ''. */
function whyReadOnly({ key, entry }) {
  if (key && !mayWrite(key)) return 'Your token may only read this key.';
  if (textOf(entry) === null) return 'A binary value cannot be edited as text.';
  return lineEnding(entry.value) ? '' : 'This value cannot be edited here, because that would change its line endings.';
}

function describeDuration(seconds) {
  const [unit, size] = [['days', 86_400], ['hours', 3600], ['min', 60]].find(([, one]) => seconds >= 2 * one) ?? ['s', 1];
  return `${Math.round(seconds / size)} ${unit}`;
}

function describeExpiry({ ttl_s: ttlS, lease, endsAt }) {
  if (!ttlS) return 'The key does not expire.';
  const time = new Date(endsAt).toLocaleString('en-GB', { timeStyle: 'medium', dateStyle: ttlS > 43_200 ? 'medium' : undefined });
  return `The key expires at ${time} unless it is renewed (TTL ${describeDuration(ttlS)}, lease ${lease}). Saving does not change this.`;
}

/** Say why the value in the field may not be the key's current one, or return ''. */
function whyOutdated({ key, entry, other, isBusy }) {
  if (!key || other || isBusy) return '';
  const row = [...state.keys?.rows.values() ?? []].find((one) => one.key === key);
  if (whyNotCurrent(state.keys)) {
    const isNewest = row?.revision >= entry.revision && !row.isDeleted;
    return isNewest ? `The last known value is ${row.value || 'empty'}` : 'The current value is not known.';
  }
  return row?.revision > entry.revision ? `The value has changed meanwhile: ${row.value}` : '';
}

customElements.define('raft-editor', class extends PageElement {
  // The key that is open, or was open last. The text that the user types is only in the field, which no drawing touches.
  //   key: as in a URL; '' for a new key.   entry: the value that the user began with, and its revision.
  //   other: the entry that has prevented a write.   isInDoubt: an earlier write may have been done, or may still be done.
  edit = null;
  message = null; // a result that is shown outside the dialog

  get dialog() { return this.querySelector('dialog'); }

  get fields() { return this.querySelector('form').elements; }

  /** Open a row of the table. A short value is there at once, for a phone opens its keyboard only during the tap. */
  async open({ key, name, value, revision, shown }) {
    const isWhole = shown === 'all' && !name.endsWith('…');
    const edit = this.begin({ key, name, entry: isWhole ? { value, revision } : null });
    this.readExpiry(edit);
    if (edit.entry) return;
    try {
      const entry = await read('/client/read', key);
      Object.assign(edit, entry.revision ? { entry, name: nameOf(entry) } : { result: { outcome: 'failed', text: 'The key has been deleted.' } });
    } catch ({ detail }) {
      edit.result = { outcome: 'failed', text: `The value cannot be read: ${detail}` };
    }
    if (edit === this.edit) this.fill();
  }

  /** Open the dialog for a new key, whose name begins with `prefix`. */
  add(prefix) {
    this.begin({ key: '', entry: MISSING });
    this.fields.key.value = prefix;
    this.fields.key.focus();
  }

  begin(edit) {
    this.edit = edit;
    this.message = null;
    this.draw();
    this.dialog.showModal();
    this.fill();
    return edit;
  }

  /** Put the value into the field. One line is selected, so that typing replaces it. */
  fill() {
    this.draw();
    const { entry } = this.edit;
    if (!entry) return;
    const field = this.fields.value;
    field.value = describeValue(entry);
    if (field.readOnly) return;
    field.focus();
    field.setSelectionRange(0, field.value.includes('\n') ? 0 : field.value.length);
    this.draw();
  }

  async readExpiry(edit, key = edit.key) {
    const expiry = await read('/v1/ttl', key).catch(() => MISSING);
    edit.expiry = expiry === MISSING ? '' : describeExpiry({ ...expiry, endsAt: Date.now() + 1000 * expiry.left_s });
    this.draw();
  }

  /** Make a write, and show its result. */
  async write(kind) {
    const { edit } = this;
    if (edit.isBusy) return;
    // The keyboard of a phone adds a space to each word that it completes.
    const name = edit.key ? edit.name : this.fields.key.value.trim();
    const value = kind === SAVE ? this.fields.value.value.replaceAll('\n', lineEnding(edit.entry.value)) : undefined;
    Object.assign(edit, { isBusy: true, isAsking: false, result: { outcome: 'pending', text: kind.busy } });
    this.draw();
    const { outcome, detail } = await this.send(edit, kind, edit.key || encodeKey(name), value).catch((error) => error);
    edit.isBusy = false;
    edit.isInDoubt ||= outcome === 'unknown';
    if (outcome === 'committed') edit.result = { outcome, text: `✓ ${kind.done}` };
    else if (!edit.isInDoubt) edit.result = { outcome: 'failed', text: `✗ ${kind.failed}: ${detail}` };
    else edit.result = { outcome: 'unknown', text: `? Unknown: the key may or may not have been ${kind.done.toLowerCase()}. It is safe to try again.`, detail };
    if (edit === this.edit && outcome === 'committed') this.dialog.close();
    if (edit !== this.edit || !this.dialog.open) this.announce(name, edit.result);
    this.draw();
  }

  /** Return `{outcome}` if the key is as the user wants it. Throws `{outcome, detail}`. */
  async send(edit, { method, isDone }, key, value) {
    if (state.isDisconnected) throw { outcome: 'failed', detail: 'there is no connection to the gateway.' };
    if (/^\.\.?$/.test(key)) throw { outcome: 'failed', detail: 'a browser cannot put this name into a URL. Use a command.' };
    const shown = edit.other ?? edit.entry;
    const detail = shown.revision ? 'somebody else has changed this key.' : 'this key exists already.';
    // The revision alone is not enough: a cluster that has replaced the shown one gives the same numbers again.
    let other = await read('/client/read', key).catch((error) => { throw { outcome: 'failed', detail: error.detail }; });
    if (isSame(other, shown)) {
      try {
        return await request(method, `/v1/kv/${key}?revision=${shown.revision}${method === 'PUT' ? '&lease=keep' : ''}`, value);
      } catch (error) {
        if (error.status !== 412) throw error;
      }
      other = await read('/client/read', key).catch(() => { throw { outcome: 'failed', detail }; });
    }
    if (isDone(other, value)) return { outcome: 'committed' }; // for example by an earlier attempt, whose answer was lost
    // The key has another revision now, so no earlier attempt can change it any more.
    Object.assign(edit, { other, isInDoubt: false });
    this.readExpiry(edit, key);
    throw { outcome: 'failed', detail: other.revision ? detail : 'this key has been deleted, or has expired.' };
  }

  announce(name, result) {
    const message = { name, ...result };
    this.message = message;
    if (result.outcome === 'committed') setTimeout(() => this.dismiss(message), SUCCESS_SHOWN_MS);
  }

  dismiss(message) {
    if (this.message === message) this.message = null;
    this.draw();
  }

  submit(event) {
    event.preventDefault();
    this.write(SAVE);
  }

  /** Enter saves a value of one line, which would otherwise get a line break that nobody sees. It never overwrites another value. */
  pressKey(event) {
    const { value, readOnly, form } = event.target;
    if (!isEnter(event) || readOnly || value.includes('\n')) return;
    event.preventDefault();
    if (!this.edit.other) form.requestSubmit();
  }

  ask(isAsking) {
    this.edit.isAsking = isAsking;
    this.draw();
    this.fields[isAsking ? 'keep' : 'value'].focus();
  }

  buttonsView({ key, entry, other, isAsking, isBusy }) {
    // The second click of a double click must not answer a question that the first one has raised.
    const once = (action) => (event) => (event.detail > 1 ? event.preventDefault() : action?.());
    if (isAsking) {
      return html`<p class="notice" id="question">Delete this key? This cannot be undone.</p><p class="buttons">
        <button type="button" class="primary" aria-describedby="question" @click=${once(() => this.write(DELETE))}>Yes, delete</button>
        <button type="button" name="keep" aria-describedby="question" @click=${once(() => this.ask(false))}>Keep it</button></p>`;
    }
    const maySave = entry && !whyReadOnly(this.edit);
    const mayDelete = key && (other ?? entry)?.revision && mayWrite(key);
    const saveLabel = other ? (other.revision && 'Replace with mine') || 'Create it again' : 'Save';
    return html`<p class="buttons">${maySave ? html`<button class="primary" aria-disabled=${!!isBusy} @click=${once()}>${saveLabel}</button>` : ''}
      <button type="button" @click=${() => this.dialog.close()}>${maySave && !isBusy && !this.edit.isInDoubt ? 'Cancel' : 'Close'}</button>
      ${mayDelete ? html`<button type="button" class="delete" ?disabled=${isBusy} @click=${() => this.ask(true)}>Delete</button>` : ''}</p>`;
  }

  formView(edit) {
    const { key, name, entry, other, result, expiry, isBusy } = edit;
    const readOnly = entry && whyReadOnly(edit);
    const text = this.querySelector('textarea')?.value ?? '';
    const lineCount = Math.min(text.split('\n', 10).length + Math.floor(text.length / 40), 10);
    return html`<form @submit=${this.submit}>
      <h2 id="edited-key" aria-label=${name ?? 'New key'}>${key ? nameView(name) : 'New key'}</h2>
      ${key ? '' : html`<label>Key <input name="key" required pattern=".*\\S.*" title="The name of the key" ?readonly=${isBusy} @input=${() => { edit.other = null; edit.result = null; this.draw(); }}
        autocomplete="off" autocapitalize="off" autocorrect="off" spellcheck="false"></label>`}
      <label ?hidden=${!entry}>${other ? 'Your value' : 'Value'} <textarea name="value" rows=${lineCount} class=${lineCount > 1 ? '' : 'one-line'}
        ?readonly=${readOnly || isBusy} enterkeyhint=${text.includes('\n') ? 'enter' : 'done'} @keydown=${this.pressKey} @input=${this.draw}
        autocomplete="off" autocapitalize="off" autocorrect="off" spellcheck="false"></textarea></label>
      <div role="alert">${result && html`<p data-outcome=${result.outcome}>${result.text} <small>${result.detail}</small></p>`}
        ${other?.revision ? html`<figure><figcaption>Its value now</figcaption><pre tabindex="0">${describeValue(other)}</pre></figure>` : ''}</div>
      ${entry || result ? '' : html`<p>Loading…</p>`}
      ${this.buttonsView(edit)}
      <p class="notice">${entry && whyOutdated(edit)}</p>
      <small>${readOnly} ${expiry} ${entry && !readOnly && !text.includes('\n') ? html`<span class="for-keyboards">Shift+Enter begins a new line.</span>` : ''}</small>
    </form>`;
  }

  view() {
    const { edit, message } = this;
    return html`<dialog class="editor" aria-labelledby="edited-key">${edit && this.formView(edit)}</dialog>
      <div aria-live="polite">${message && html`<p class="toast" data-outcome=${message.outcome}><span>${message.text} <small>${message.name}</small></span>
        ${message.outcome === 'committed' ? '' : html`<button @click=${() => this.dismiss(message)}>Close</button>`}</p>`}</div>`;
  }
});
