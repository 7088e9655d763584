// What the browser keeps for this page. Unlike a cookie, it belongs to one origin: no other port of the board gets it.

/** Return the text that is stored under `name`, or null. */
export function stored(name) {
  try {
    return localStorage.getItem(`raftpi-${name}`);
  } catch {
    return null; // the user has forbidden websites to store data
  }
}

/** Store a text, or remove it with null. Return whether the browser has allowed that. */
export function store(name, text) {
  try {
    if (text === null) localStorage.removeItem(`raftpi-${name}`);
    else localStorage.setItem(`raftpi-${name}`, text);
    return true;
  } catch {
    return false;
  }
}
