// The nodes that run in this window, and the gateway through which the page sees all nodes.
//
// Every window of this site belongs to the same cluster, and each node runs in one of them. A window
// that is opened asks the others which nodes they run, and starts the rest. Messages between windows,
// on the channel raftpi/CLUSTER/windows:
//   { asks: true }      which nodes do you run?
//   { runs: id, at }    I run this node since `at`. A window that has run it for longer ends it.
//   { kills: id, downMs }   whoever runs this node: end it, and start it again after this time
import { nameNodes } from './node-names.js';
import { loadPython } from './python.js';

const ANSWER_MS = 300; // how long a window waits for the others; a hidden one answers as fast
const SETTINGS = 'raftpi playground'; // in localStorage, so that all windows have the same

/** How many nodes the cluster has, their timing, and how often the user has started again from nothing. */
export const settings = { count: 3, timing: 'wired', run: 1, ...JSON.parse(localStorage.getItem(SETTINGS)) };
export const COUNTS = [3, 5, 7];
export const nodeIds = Array.from({ length: settings.count }, (_, i) => i + 1);

const CLUSTER = `${settings.count}-${settings.run}`;
const CONFIG = `
[security]
insecure_network = true
[chaos]
enabled = true
[storage]
segment_bytes = 1048576
[cluster]
timing = "${settings.timing}"
value_bytes = 65536
${nodeIds.map((id) => `[[member]]
id = ${id}
name = "pi${id}"
peer = "tcp://10.0.0.${id}:7101"
client = "tcp://10.0.0.${id}:7201"
status = "tcp://10.0.0.${id}:7301"
`).join('')}`;

const windows = new BroadcastChannel(`raftpi/${CLUSTER}/windows`);
const statuses = new BroadcastChannel(`raftpi/${CLUSTER}/status`);

// ---------------------------------------------------------------------------------------------
// The nodes of this window

/** For each node that this window runs or will start again: `{ at, worker, isRunning, restartAt }`. */
const nodes = new Map();
let python;

/** Whether this window runs the node, or will start it again. */
export const isHere = (id) => nodes.has(id);

/** Whether all nodes have started in this window, and none was ended since. */
export const areAllRunningHere = () => nodeIds.every((id) => nodes.get(id)?.isRunning);

/** Return a text for users about a node of this window, or ''. */
export function noteOn(id) {
  if (!isHere(id)) return '';
  const { restartAt = 0, reason } = nodes.get(id);
  const seconds = Math.ceil((restartAt - performance.now()) / 1000);
  if (seconds > 0) return `killed, starts again in ${seconds} s`;
  return reason ?? (nodes.size < settings.count ? 'runs in this window' : '');
}

/** Tell the other windows that this one runs a node. A window that runs it now ends it. */
function claim(id) {
  const node = { at: Date.now() + Math.random() };
  nodes.set(id, node);
  windows.postMessage({ runs: id, at: node.at });
  return node;
}

/** Run a node in this window. */
export function start(id) {
  const node = claim(id);
  node.worker = new Worker(new URL('node-worker.js', import.meta.url), { type: 'module', name: `pi${id}` });
  node.worker.onmessage = ({ data: { kind, downMs, reason, isTaken, severity, text } }) => {
    if (nodes.get(id) !== node) return;
    if (kind === 'started') node.isRunning = true;
    if (kind === 'crashed') kill(id, downMs);
    if (kind === 'ended') end(id, isTaken ? '' : reason);
    if (kind === 'log' && severity === 'error') console.warn(`pi${id}: ${text}`);
  };
  node.worker.onerror = ({ message }) => end(id, message);
  node.worker.postMessage({ python, cluster: CLUSTER, id, config: CONFIG });
}

function terminate(id) {
  const node = nodes.get(id) ?? {};
  clearTimeout(node.timer);
  node.worker?.terminate();
  node.isRunning = false;
  statuses.postMessage({ id, gone: true });
}

/** End a node of this window. With a `reason` it has failed, and users see why. */
export function end(id, reason = '') {
  terminate(id);
  if (reason) nodes.get(id).reason = reason;
  else nodes.delete(id);
}

/** End a node of any window as in a power failure, and start it again after this time. */
export function kill(id, downMs) {
  if (!isHere(id)) {
    windows.postMessage({ kills: id, downMs });
    return;
  }
  terminate(id);
  Object.assign(nodes.get(id), { restartAt: performance.now() + downMs, timer: setTimeout(start, downMs, id) });
}

windows.onmessage = ({ data: { asks, runs, at, kills, downMs } }) => {
  if (asks) for (const [id, node] of nodes) windows.postMessage({ runs: id, at: node.at });
  if (runs && nodes.get(runs)?.at < at) end(runs);
  if (isHere(kills)) kill(kills, downMs);
};
// A window that the browser keeps for the button "Back" would go on with old connections.
addEventListener('pagehide', () => [...nodes.keys()].forEach((id) => end(id)));
addEventListener('pageshow', ({ persisted }) => persisted && location.reload());

// ---------------------------------------------------------------------------------------------
// The gateway

export const gateway = new Worker(new URL('gateway-worker.js', import.meta.url), { type: 'module', name: 'gateway' });
// The first listener, so that all others get the names.
gateway.addEventListener('message', ({ data }) => nameNodes(data));

function startGateway() {
  return new Promise((resolve, reject) => {
    gateway.addEventListener('message', ({ data }) => (data.kind === 'failed' ? reject(Error(data.reason)) : resolve()), { once: true });
    gateway.onerror = ({ message }) => reject(Error(message));
    gateway.postMessage({ python, cluster: CLUSTER, config: CONFIG });
  });
}

// ---------------------------------------------------------------------------------------------
// The start, and starting anew

/** Claim the nodes that no other window runs. */
async function claimIdleNodes() {
  const idle = new Set(nodeIds);
  const listen = ({ data }) => idle.delete(data.runs);
  windows.addEventListener('message', listen);
  windows.postMessage({ asks: true });
  await new Promise((resolve) => { setTimeout(resolve, ANSWER_MS); });
  windows.removeEventListener('message', listen);
  idle.forEach(claim);
}

/**
 * Load Python, and start the gateway and the nodes of this window: the one that its address names, or
 * all that no other window runs. `onProgress` as for `loadPython`.
 */
export async function startCluster(onProgress) {
  const loading = loadPython(onProgress);
  const ownId = Number(new URLSearchParams(location.search).get('node'));
  const hasOwn = nodeIds.includes(ownId);
  if (!hasOwn) await claimIdleNodes();
  python = await loading;
  // Another window may have taken a node meanwhile.
  for (const id of hasOwn ? [ownId] : [...nodes.keys()]) start(id);
  await startGateway();
  removeOldData();
}

/** Simulate an isolated node with and without pre-vote: the result of `compare_terms` in rogue.py. */
export function compareTerms() {
  const worker = new Worker(new URL('simulation-worker.js', import.meta.url), { type: 'module' });
  worker.postMessage({ python });
  return new Promise((resolve, reject) => {
    worker.onmessage = ({ data }) => resolve(data);
    worker.onerror = reject;
  });
}

/** Change the settings, in all windows. Each number of nodes has its own data. */
export function change(changes) {
  localStorage.setItem(SETTINGS, JSON.stringify({ ...settings, ...changes }));
  location.reload();
}
addEventListener('storage', ({ key }) => key === SETTINGS && location.reload());

/** Delete the databases of all earlier runs. The browser waits until no window uses them. */
function removeOldData() {
  // By name, because Firefox before 126 cannot list them.
  for (let run = 1; run < settings.run; run++) {
    for (const count of COUNTS) {
      for (let id = 1; id <= count; id++) indexedDB.deleteDatabase(`raftpi/${count}-${run}/${id}`);
    }
  }
}
