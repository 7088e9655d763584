// The connection to the gateway of a board: requests and live events.
// The playground has a file of the same name, whose gateway runs in the browser.
import { isLoginShown, isRefusal, showLogin, tokenHeader } from './login.js';

/** Send a request with the user's token, and return the `Response`. `options` are those of `fetch`. */
export async function send(path, options) {
  // The page of `raftpi show` is below a secret path.
  const response = await fetch(`.${path}`, { ...options, headers: tokenHeader() });
  if (isRefusal(response)) showLogin();
  return response;
}

/**
 * Receive the events at `path`, as `onEvent(type, data)`. Return a function that ends this.
 * `onError(reason)` is called when the connection breaks. The reason is '' if the gateway gave none.
 */
export function subscribe(path, onEvent, onError) {
  const controller = new AbortController();
  if (!isLoginShown()) {
    readEvents(path, onEvent, controller.signal).catch(() => '').then((reason) => controller.signal.aborted || onError(reason));
  }
  return () => controller.abort();
}

/** Read server-sent events until their end, and return the reason. An `EventSource` cannot send the token. */
async function readEvents(path, onEvent, signal) {
  const response = await send(path, { signal });
  if (!response.ok) return response.status === 503 ? (await response.json()).detail : '';
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  for (let part = await reader.read(); !part.done; part = await reader.read()) {
    const events = (rest + part.value).split('\n\n');
    rest = events.pop();
    for (const event of events) {
      const [, type, data] = /event: (\w+)\ndata: (.*)/s.exec(event);
      onEvent(type, JSON.parse(data));
    }
  }
  return '';
}
