// The gateway's errors call a node by its address. In a page the addresses lead nowhere, so users see the names.

const ADDRESS = /(?:pi\d at )?tcp:\/\/10\.0\.0\.(\d):7\d01/g; // as in the configuration in cluster.js
// These events have the keys and values of users, which stay as they are.
const TABLES = ['keys', 'locks'];

const withNames = (text) => text.replace(ADDRESS, 'pi$1');

/** Replace the addresses in a message of gateway-worker.js. */
export function nameNodes(message) {
  if (message.status >= 400) {
    message.body = new TextEncoder().encode(withNames(new TextDecoder().decode(message.body)));
  } else if (TABLES.includes(message.event)) {
    message.data = message.data.replace(/"stale": ?"(\\.|[^"\\])*"/, withNames);
  } else if (message.event) {
    message.data = withNames(message.data);
  }
}
