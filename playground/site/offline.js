// Lets the playground and the slow-motion page work without a network, see service-worker.js.
import { keepIn } from './python.js';

/**
 * Keep all files of the site in the browser. Call it when `loadPython` has finished, or Python is loaded
 * a second time. It does nothing without https or localhost, and only warns if the browser refuses.
 */
export async function keepOffline() {
  if (!navigator.serviceWorker) return;
  const version = new URL('.', import.meta.url).pathname.split('/').at(-2);
  try {
    await keepIn(await caches.open(version));
    await navigator.serviceWorker.register(new URL(`../service-worker.js?${version}`, import.meta.url));
  } catch (error) {
    console.warn('This page will not work without a network:', error);
  }
}
