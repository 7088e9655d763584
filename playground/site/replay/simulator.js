// Starts the worker with the simulator, and sends requests to it.
import { keepOffline } from '../offline.js';
import { loadPython } from '../python.js';

export class Simulator {
  #worker = new Worker(new URL('worker.js', import.meta.url), { type: 'module' });
  #waiting = []; // for each request without an answer the function that takes it
  #failure = '';

  /** Load Python, and start it. `onBytes` is that of `loadPython`. */
  static async start(onBytes) {
    const simulator = new Simulator();
    try {
      const python = await loadPython(onBytes);
      // The snapshot is large: it is moved, not copied.
      simulator.#worker.postMessage(python, python.snapshot ? [python.snapshot] : []);
      keepOffline();
    } catch ({ message }) {
      simulator.#fail(message);
    }
    return simulator;
  }

  constructor() {
    this.#worker.onmessage = ({ data }) => this.#waiting.shift()(JSON.parse(data));
    // Python's message is a traceback, which ends with the cause.
    this.#worker.onerror = ({ message }) => this.#fail(message?.trim().split('\n').at(-1) ?? 'worker.js was not loaded');
  }

  #fail(cause) {
    this.#worker.terminate();
    this.#failure ||= `The simulator has stopped (${cause}). Reload the page to start it again.`;
    for (const take of this.#waiting.splice(0)) take({ error: this.#failure });
  }

  /** Return the answer to a request, see session.py. Throws an Error whose message is for users. */
  async ask(request) {
    if (this.#failure) throw Error(this.#failure);
    this.#worker.postMessage(JSON.stringify(request));
    const answer = await new Promise((resolve) => { this.#waiting.push(resolve); });
    if (answer.error) throw Error(answer.error);
    return answer;
  }
}
