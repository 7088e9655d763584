// The connection to the gateway of a board: requests and live events.
// The playground has a file of the same name, whose gateway runs in the browser.

const SILENCE_MS = 2500; // how long an answer that says why there are no events may take

/** Send a request, and return the answer as `{status, json}`. Throws if there is no answer within `timeoutMs`. */
export async function send(method, path, body, timeoutMs) {
  const response = await fetch(resourceUrl(path), {
    method,
    headers: { 'Content-Type': 'application/json' },
    body: body && JSON.stringify(body),
    signal: AbortSignal.timeout(timeoutMs),
  });
  return { status: response.status, json: await response.json() };
}

/**
 * Receive all events, as `onEvent(type, data)`. Return a function that ends this.
 * `onError(reason)` is called whenever the connection breaks. The reason is '' if the gateway gave none.
 */
export function subscribe(onEvent, onError) {
  const source = new EventSource(resourceUrl('/v1/events'));
  for (const type of ['past', 'cluster', 'drill', 'happening', 'term', 'sample', 'keys', 'locks', 'services']) {
    source.addEventListener(type, (event) => onEvent(type, JSON.parse(event.data)));
  }
  source.onerror = async () => {
    // After an answer with an error status, an EventSource gives up.
    onError(source.readyState === EventSource.CLOSED ? await findRefusal() : '');
  };
  return () => source.close();
}

/** Find out why there are no events, for an EventSource does not show it. If the token is no longer valid, load the login page. */
async function findRefusal() {
  const response = await fetch(resourceUrl('/v1/events'), { signal: AbortSignal.timeout(SILENCE_MS) }).catch(() => null);
  if (response?.status === 401) location.reload();
  if (response?.status === 503) return (await response.json()).detail;
  response?.body.cancel();
  return '';
}

/** Return the URL under which a link or an image gets what `path` names. '' while it is not available yet. */
export const resourceUrl = (path) => `.${path}`; // the page of `raftpi show` is below a secret path
