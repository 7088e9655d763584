// The user's token, and the form that asks for it.
import { store, stored } from './storage.js';
import { html, render } from './vendor/lit-html.js';

const TIMEOUT_MS = 15_000;
const INVALID = 'This token is not valid.';

/** The token with which this page was loaded, or null. The page never shows the data of two tokens. */
export const token = stored('token');

/** The header Authorization stays free for the password of a proxy. */
export const tokenHeader = (secret = token) => (secret ? { 'Raftpi-Token': secret } : {});

/** Whether the gateway has refused the token. A proxy that wants its password answers with the same status. */
export const isRefusal = (response) => response?.status === 401 && response.headers.get('WWW-Authenticate') === 'Bearer';

/** The page is emptied first. Otherwise the editor would offer to stay on it, with the former token. */
function reload() {
  document.body.replaceChildren();
  location.reload();
}

export function logOut() {
  store('token', null);
  reload();
}

/** Follow a login or logout in another tab, or on a later page of the history. */
function reloadForNewToken() {
  if (stored('token') !== token) reload();
}
addEventListener('storage', reloadForNewToken);
addEventListener('pageshow', reloadForNewToken);

/** Store the token if the gateway accepts it. Return the reason if that fails, or ''. */
async function tryToken(secret) {
  if (!/^[!-~]+$/.test(secret)) return INVALID; // it cannot be sent in a header
  const response = await fetch('client/status', { headers: tokenHeader(secret), signal: AbortSignal.timeout(TIMEOUT_MS) }).catch(() => null);
  if (isRefusal(response)) return INVALID;
  if (!response?.ok) return 'The gateway does not answer. Try again.';
  return store('token', secret) ? '' : 'This browser does not let the page store the token. Allow cookies and site data for this address.';
}

async function logIn(event) {
  event.preventDefault();
  drawForm('');
  const problem = await tryToken(event.target.elements.token.value.trim());
  if (problem) drawForm(problem);
  else location.reload();
}

const page = Object.assign(document.createElement('main'), { className: 'login' });

const drawForm = (problem) => render(html`<h1>Log in</h1>
  <form method="post" @submit=${logIn}><label for="token">Token</label>
    <input id="token" name="token" type="password" autocomplete="current-password" required>
    <button class="primary">Log in</button></form>
  <p class="notice" role="alert">${problem}</p>`, page);

export const isLoginShown = () => page.isConnected;

/** Forget a token that the gateway has refused, and replace all that the page shows by the form. */
export function showLogin() {
  if (isLoginShown()) return;
  if (token) store('token', null);
  drawForm(token ? 'Your token is no longer valid.' : '');
  document.body.replaceChildren(page);
  page.querySelector('input').focus();
}
