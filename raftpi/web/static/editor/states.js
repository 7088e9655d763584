// The states of the editor's dialog, as a table. edit.js sends the events.
// An event that the table does not list for a state has no effect. That is no error: the user may
// press any key at any time, and the answer to a write may come after the dialog was closed.

/** For each state, the events that it allows, with the state that follows. */
const TRANSITIONS = {
  // The table of keys has only the beginning of the value.
  loading: { load: 'editing', close: 'closed' },
  // Also for a value that can only be read, and after a write that has failed.
  editing: {
    type: 'editing',
    save: 'writing',
    fail: 'editing',
    arrive: 'closed', // a write whose outcome was unknown
    askAboutEmpty: 'confirmingEmpty',
    askAboutEnds: 'confirmingEnds',
    askToDelete: 'confirmingDelete',
    askToDiscard: 'confirmingDiscard',
    askToReplace: 'confirmingReplace',
    close: 'closed',
  },
  writing: {
    succeed: 'closed',
    fail: 'editing',
    saveConflict: 'conflict',
    deleteConflict: 'confirmingDelete',
    close: 'closed',
  },
  // The other states are questions.
  // The typed value is empty, or has only spaces and line breaks.
  confirmingEmpty: { answer: 'writing', back: 'editing', type: 'editing', close: 'closed' },
  // The typed value has new spaces or line breaks at its ends.
  confirmingEnds: { answer: 'writing', back: 'editing', type: 'editing', close: 'closed' },
  // The key was changed, created or deleted since the user began.
  conflict: { answer: 'writing', back: 'editing', type: 'editing', close: 'closed' },
  confirmingDelete: {
    answer: 'writing',
    arrive: 'closed',
    back: 'editing',
    type: 'editing',
    close: 'closed',
  },
  // Escape was pressed, and the typed value is not saved.
  confirmingDiscard: { back: 'editing', type: 'editing', close: 'closed' },
  // An earlier value was tapped, and the typed value is not saved.
  confirmingReplace: { back: 'editing', type: 'editing', close: 'closed' },
  closed: {},
};

/** Return the state that follows an event, or undefined if the state does not allow the event. */
export const stateAfter = (state, event) => TRANSITIONS[state][event];

export const isQuestion = (state) => 'back' in TRANSITIONS[state];
