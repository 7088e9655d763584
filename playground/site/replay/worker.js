// Runs playground/python/simulation/session.py, in a Web Worker. simulator.js is its only client.
// The first message is what `loadPython` returns. Each further one is a request in JSON, and gets one answer.
import { free, startPython } from '../python.js';

async function startSession(files) {
  const python = await startPython(files);
  free(files.snapshot); // Python has its own copy
  return python.pyimport('playground.python.simulation.session').Session();
}

let session;
addEventListener('message', async ({ data }) => {
  try {
    if (session) postMessage((await session).handle(data));
    else session = startSession(data);
  } catch (error) {
    reportError(error); // the page would not hear of a rejected promise
  }
});
