// One use of the editor, from opening a key until its last write has ended. It draws nothing.
import { encodeKey, endsOf, mayWrite, nameOf, textOf, whyNotWritable } from '../values.js';
import { KeyHistory } from './history.js';
import { stateAfter } from './states.js';
import { afterRetry, entryWith, exists, isSameValue, MISSING, StoredKey } from './store.js';

/** Return the line ending of a text, or null if it has several kinds: a text field has only one. */
function lineEnding(text) {
  if (!text.includes('\r')) return '\n';
  return /[\r\n]/.test(text.replaceAll('\r\n', '')) ? null : '\r\n';
}

/** Return why a text field cannot hold the value of an entry, or ''. */
export function whyNoText(entry) {
  if (textOf(entry) === null) return 'A binary value cannot be edited as text.';
  if (lineEnding(entry.value)) return '';
  return 'This value cannot be edited here, because that would change its line endings.';
}

export class Edit {
  /** The `StoredKey`. For a new key, it is null until the user saves it under its present name. */
  stored = null;
  /** The `KeyHistory` of `stored`. */
  history = null;
  /** The entry with which the user began, or null while it is loading. */
  original;
  /** The typed value, with the line ending of the stored one. */
  value = '';
  /** Of the last write: `{ outcome, detail, wanted, replaced, typed }`; also while pending. */
  result = null;
  /** The earlier value that the user has tapped last. */
  chosen = null;
  #lineEnding = '\n';
  /** The value whose spaces and line breaks at the ends need no question. */
  #model = '';
  /** The earlier value that was put into the field last. */
  #earlier = null;
  /** The result of the last write with an unknown outcome, until the key shows its value. */
  #unknown = null;
  #onChange;

  /**
   * Begin with `{ key, name, original }`; a new key has no `key`.
   * `onChange(event)` is called after each event, and without one if the stored key has changed.
   */
  constructor({ key, name, original }, onChange) {
    this.isNew = !key;
    this.name = name;
    this.state = original ? 'editing' : 'loading';
    this.#onChange = onChange;
    this.#begin(original);
    if (key) this.#follow(key);
  }

  /** The key, as in a URL. */
  get key() {
    return this.stored?.key ?? encodeKey(this.name);
  }

  /** The newest known entry of the key. */
  get present() {
    return this.stored?.entry ?? this.original;
  }

  /** Whether the key has another value than when the user began. */
  get isOvertaken() {
    return this.original !== null && !isSameValue(this.present, this.original);
  }

  get hasTyped() {
    return this.original !== null && !this.whyReadOnly && this.value !== this.original.value;
  }

  /** Whether leaving the page would lose typed text, or the news of a write. */
  get hasUnsavedWork() {
    return this.hasTyped || this.result !== null;
  }

  get holdsEarlierValue() {
    return this.value === this.#earlier;
  }

  get mayDelete() {
    return !this.isNew && mayWrite(this.stored.key) && exists(this.present ?? MISSING);
  }

  /** Why the value cannot be changed, or ''. */
  get whyReadOnly() {
    if (!this.isNew && !mayWrite(this.stored.key)) return 'Your token may only read this key.';
    return this.original ? whyNoText(this.original) : '';
  }

  /** The typed value without the spaces and line breaks that the user has added at its ends. */
  get withoutNewEnds() {
    const [before, typed] = [endsOf(this.#model), endsOf(this.value)];
    const [start, end] = ['start', 'end'].map((side) =>
      typed[side].includes(before[side]) ? before[side] : '',
    );
    return start + typed.middle + end;
  }

  allows(event) {
    return stateAfter(this.state, event) !== undefined;
  }

  /** Go to the state that follows an event, if the present state allows it. */
  send(event) {
    if (!this.allows(event)) return;
    this.state = stateAfter(this.state, event);
    if (this.state === 'closed') this.stored?.stop();
    this.#dropForgotten(); // a question may have delayed this
    this.#onChange(event);
  }

  /** Take the text of the field. */
  type(text) {
    if (!this.allows('type')) return;
    this.value = text.replaceAll('\n', this.#lineEnding);
    this.send('type');
  }

  /** Take a whole value, which a text field can hold, with its own line ending. */
  replaceValue(value) {
    if (!this.allows('type')) return;
    if (value.includes('\n')) this.#lineEnding = lineEnding(value);
    this.value = value;
    this.#model = value;
    this.send('type');
  }

  /** Take the typed value and the result of a closed `Edit` whose write did not succeed. */
  continueAfter({ hasTyped, value, result }) {
    if (hasTyped) this.replaceValue(value);
    this.result = result;
    if (result.outcome === 'unknown') this.#unknown = result;
    this.send('fail');
  }

  /** Take an earlier value, unless it would replace typed text, which needs a question. */
  chooseEarlier(value) {
    if (!this.allows('askToReplace')) return;
    const hasOwnText = this.hasTyped && ![this.#earlier, value, ''].includes(this.value);
    this.chosen = value;
    if (hasOwnText) this.send('askToReplace');
    else this.takeChosen();
  }

  /** Answer the question whether to replace the typed text. */
  takeChosen() {
    this.#earlier = this.chosen;
    this.replaceValue(this.chosen);
  }

  /** Take the name of a new key. */
  rename(text) {
    if (!this.allows('type')) return;
    // The keyboard of a phone adds a space to each word that it completes.
    this.name = text.trim();
    this.stored?.stop();
    this.stored = null;
    this.history = null;
    this.original = MISSING;
    this.result = null;
    this.#unknown = null;
    this.send('type');
  }

  /** Save the typed value, unless that needs a question. */
  save() {
    if (!this.allows('save') || this.whyReadOnly) return;
    const detail = this.isNew && whyNotWritable(this.key);
    if (detail) {
      this.result = afterRetry(this.result, {
        outcome: 'failed',
        detail,
        wanted: entryWith(this.value),
      });
      this.send('fail');
    } else if (this.hasTyped && !this.value.trim()) this.send('askAboutEmpty');
    else if (this.value !== this.withoutNewEnds) this.send('askAboutEnds');
    else this.#write('save', this.original, entryWith(this.value));
  }

  /** Answer the question about an empty value, or about the ends. */
  saveAs(value) {
    this.value = value;
    this.#write('answer', this.original, entryWith(value));
  }

  /** Answer a conflict. A key that is created gets `ttlS`, if given. */
  overwrite(ttlS) {
    this.#write('answer', this.present, entryWith(this.value), ttlS);
  }

  /** Answer the question whether to delete the key. */
  delete() {
    this.#write('answer', this.present, MISSING);
  }

  /** Leave a question, or close the dialog if that loses nothing. */
  escape() {
    if (this.allows('back')) this.send('back');
    else this.send(this.hasTyped && this.allows('askToDiscard') ? 'askToDiscard' : 'close');
  }

  #begin(original) {
    this.original = original;
    if (!original || whyNoText(original)) return;
    this.value = original.value;
    this.#model = original.value;
    this.#lineEnding = lineEnding(original.value);
  }

  #follow(key) {
    this.stored = new StoredKey(key, () => {
      const { entry } = this.stored ?? {};
      this.history?.update();
      this.#noticeArrival();
      if (!this.allows('load') || !entry || !exists(entry)) return this.#onChange();
      this.name = nameOf(entry);
      this.#begin(entry);
      this.send('load');
    });
    this.history = new KeyHistory(this.stored, () => {
      this.#dropForgotten();
      this.#onChange();
    });
    this.stored.follow();
  }

  /** An untouched field keeps the value with which the user began, unless that was forgotten. */
  #dropForgotten() {
    if (!this.allows('save') || this.hasTyped || !this.isOvertaken) return;
    if (this.history?.hasForgotten(this.original)) this.#begin(this.present);
  }

  /** If the key shows that a write with an unknown outcome took effect, go on from there. */
  #noticeArrival() {
    const [unknown, entry] = [this.#unknown, this.stored?.entry];
    if (!unknown || !entry || this.state === 'closed' || !isSameValue(entry, unknown.wanted))
      return;
    this.#unknown = null;
    if (exists(entry)) this.original = entry;
    if (this.state === 'writing') return;
    const isDone = this.allows('arrive') && this.value === unknown.typed;
    this.result = isDone ? { ...unknown, outcome: 'committed', detail: undefined } : null;
    if (isDone) this.send('arrive');
  }

  async #write(event, shown, wanted, ttlS) {
    if (!this.allows(event)) return;
    if (!this.stored) this.#follow(this.key);
    const [earlier, typed] = [this.#unknown, this.value];
    this.result = { outcome: 'pending', wanted };
    this.send(event);
    let result = await this.stored.write(shown, wanted, ttlS);
    // The user's own earlier write is no conflict.
    if (result.outcome === 'conflict' && earlier && exists(earlier.wanted) && !this.isOvertaken) {
      result = await this.stored.write(this.original, wanted, ttlS);
    }
    // A second try that finds the key deleted still allows Undo.
    const replaced = result.replaced ?? earlier?.replaced;
    this.result = afterRetry(this.#unknown, { ...result, wanted, replaced, typed });
    if (this.result.outcome === 'unknown') this.#unknown = this.result;
    const conflict = exists(wanted) ? 'saveConflict' : 'deleteConflict';
    if (this.state === 'closed') return this.#onChange('lateResult');
    this.send({ committed: 'succeed', conflict }[result.outcome] ?? 'fail');
    this.#noticeArrival();
    this.#onChange();
  }
}
