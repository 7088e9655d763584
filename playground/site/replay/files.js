// Recordings as files: the examples, and how one is opened and saved.
import { html } from '../static/vendor/lit-html.js';

// In the folder `examples`. A link names them like this: replay.html?recording=rogue
export const EXAMPLES = new Map(Object.entries({
  rogue: {
    title: 'A node without pre-vote',
    summary: 'It is cut off, starts election after election, and stops the leader when it is back.',
  },
  transfer: {
    title: 'A bug that was mended',
    summary: 'Leadership moves while the members change, and a committed entry is lost.',
    note: 'This bug was mended. For this recording, a test puts the old code back, and the search finds the bug again.',
  },
}));

/** Return the text of a recording of the same site. Another site could show its own texts under this address. */
export async function fetchRecording(address) {
  const url = EXAMPLES.has(address) ? new URL(`../examples/${address}.json`, import.meta.url) : new URL(address, location.href);
  if (url.origin !== location.origin) throw Error('A link can only open recordings of this site. Save the file, and open it here.');
  const response = await fetch(url, { mode: 'same-origin' }).catch(() => null);
  if (!response?.ok) throw Error(`There is no recording at ${url.pathname}.`);
  return response.text();
}

export function saveRecording(recording) {
  const href = URL.createObjectURL(new Blob([recording.toText()], { type: 'application/json' }));
  Object.assign(document.createElement('a'), { href, download: 'raftpi-recording.json' }).click();
  URL.revokeObjectURL(href);
}

export function recordingListView(openFile) {
  const onChange = ({ target }) => {
    openFile(target.files[0]);
    target.value = ''; // so that the same file can be chosen again
  };
  return html`<h2>Recordings</h2>
    <ul class="choices">${[...EXAMPLES].map(([name, { title, summary, note }]) => html`
      <li><a href="?recording=${name}">${title}</a> ${summary} ${note}</li>`)}</ul>
    <p><label class="file">Open a recording, or drop it here: <input type="file" accept=".json,application/json" @change=${onChange}></label></p>
    <p>These commands record a run of the simulator, and a fault that the search finds:</p>
    <pre>raftpi sim --seed 7 --record run.json
raftpi search quick --record fault.json</pre>`;
}
