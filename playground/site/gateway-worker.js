// Runs the HTTP gateway of the boards, in a Web Worker. The page is its only client.
//
// The page starts it with one message:
//   { python, cluster, config }   as for node-worker.js
//
// After { kind: 'started' } the page may send requests, and gets an answer to each. It chooses the ids:
//   { id, method, path, headers, body }   body: text, Uint8Array or nothing
//     -> { id, status, headers, body }    body: Uint8Array
//   { id, subscribe: true, path }         starts to send the events at this path
//     -> { id, event, data } ...          data: JSON text
//   { id, subscribe: false }              ends this
//
// If the start fails, the worker sends { kind: 'failed', reason } instead.
import { startPython } from './python.js';

const { python: files, cluster, config } = await new Promise((resolve) => {
  addEventListener('message', ({ data }) => resolve(data), { once: true });
});

// --- channels ---------------------------------------------------------------------------------

const NAME = `raftpi/${cluster}/gateway/${crypto.getRandomValues(new Uint32Array(2)).join('-')}`;
const nodes = new Map();
const clients = new Map();

function nodeChannel(id) {
  if (!nodes.has(id)) nodes.set(id, new BroadcastChannel(`raftpi/${cluster}/node/${id}`));
  return nodes.get(id);
}

/** Return the channel on which a client receives its replies. */
function clientChannel(client) {
  if (!clients.has(client)) {
    const channel = new BroadcastChannel(`${NAME}/${client}`);
    channel.onmessage = ({ data: { from, data } }) => gateway.receive_reply(client, from, data);
    clients.set(client, channel);
  }
  return clients.get(client);
}

/** The functions that playground/python/gateway.py calls. */
const host = {
  send_request(client, id, bytes) {
    nodeChannel(id).postMessage({ kind: 'client', from: clientChannel(client).name, data: bytes.toJs() });
  },
  close_client(client) {
    clients.get(client)?.close();
    clients.delete(client);
  },
};

// --- requests of the page ---------------------------------------------------------------------

const subscriptions = new Map();

async function answer({ id, method, path, headers, body }) {
  const bytes = body instanceof Uint8Array ? body : new TextEncoder().encode(body ?? '');
  try {
    const response = await gateway.respond(method, path, python.toPy(headers ?? {}), bytes);
    const [status, received, content] = response.toJs({ dict_converter: Object.fromEntries });
    response.destroy();
    postMessage({ id, status, headers: received, body: content });
  } catch (error) {
    console.error(error);
    postMessage({ id, status: 500, headers: {}, body: new Uint8Array() });
  }
}

function subscribe({ id, subscribe: isWanted, path }) {
  subscriptions.get(id)?.();
  subscriptions.delete(id);
  if (isWanted) subscriptions.set(id, gateway.subscribe((event, data) => postMessage({ id, event, data }), path));
}

// --- the start --------------------------------------------------------------------------------

let python;
let gateway;
try {
  python = await startPython(files);
  gateway = python.pyimport('playground.python.gateway').PageGateway(config, host);
} catch (error) {
  postMessage({ kind: 'failed', reason: String(error.message ?? error) });
  throw error;
}
new BroadcastChannel(`raftpi/${cluster}/status`).onmessage = ({ data: { id, data, gone } }) => {
  if (gone) gateway.node_ended(id);
  else gateway.receive_status(id, data);
};
addEventListener('message', ({ data }) => ('subscribe' in data ? subscribe(data) : answer(data)));
postMessage({ kind: 'started' });
