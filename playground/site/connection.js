// The dashboard's connection to the gateway that runs in this window.
// On boards, raftpi/web/static/connection.js has the same functions.
import { gateway, noteOn } from '../cluster.js';

const handlers = new Map(); // for each id: what happens with the gateway's messages
let lastId = 0;

gateway.addEventListener('message', ({ data }) => handlers.get(data.id)?.(data));

/** Send a request, and return the `Response`. The options are those of `fetch`. */
export async function send(path, { method, body, signal }) {
  const id = ++lastId;
  const answer = await new Promise((resolve, reject) => {
    handlers.set(id, resolve);
    signal?.addEventListener('abort', reject);
    gateway.postMessage({ id, method, path, body });
  }).finally(() => handlers.delete(id));
  return new Response(answer.body, answer);
}

/** Receive the events at `path`, as `onEvent(type, data)`. Return a function that ends this. */
export function subscribe(path, onEvent) {
  const id = ++lastId;
  handlers.set(id, ({ event, data }) => {
    const content = JSON.parse(data);
    if (event === 'cluster') for (const node of content.nodes) node.mischief ||= noteOn(node.id);
    onEvent(event, content);
  });
  gateway.postMessage({ id, subscribe: true, path });
  return () => {
    handlers.delete(id);
    gateway.postMessage({ id, subscribe: false });
  };
}
