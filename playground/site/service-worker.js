// Keeps all files of one version, so that the site works without a network once it has been loaded.
// offline.js registers it as service-worker.js?VERSION, the name of the folder with the files.
//
// All sites of an origin share their caches. Ours is named VERSION, and a copy of this site below
// another path may have its files in the same one.
const VERSION = location.search.slice(1);
const VERSION_PATTERN = /^[0-9a-f]{10}$/;
const PAGES = ['./', 'index.html', 'replay.html'].map((name) => new URL(name, location).href);

async function keepFiles() {
  const cache = await caches.open(VERSION);
  const names = await (await fetch(`${VERSION}/files.json`)).json();
  // The page has put the large files there. The small ones are still in the browser's own cache.
  const kept = new Set((await cache.keys()).map((request) => request.url));
  const missing = names.map((name) => new Request(`${VERSION}/${name}`, { cache: 'force-cache' }))
    .filter((request) => !kept.has(request.url));
  // A page in the browser's own cache may be that of an older version.
  await cache.addAll([...missing, ...PAGES.map((url) => new Request(url, { cache: 'no-cache' }))]);
  await skipWaiting();
}

/** Remove the files that this copy of the site has kept for a version, and the cache if it has no others. */
async function removeVersion(version) {
  const cache = await caches.open(version);
  const urls = async () => (await cache.keys()).map((request) => request.url);
  const own = (await urls()).filter((url) => url.startsWith(`${registration.scope}${version}/`));
  if (!own.length) return;
  await Promise.all([...own, ...PAGES].map((url) => cache.delete(url)));
  if (!(await urls()).length) await caches.delete(version);
}

async function removeOldVersions() {
  for (const name of await caches.keys()) if (name !== VERSION && VERSION_PATTERN.test(name)) await removeVersion(name);
  await clients.claim();
}

/** Pages come from the network if there is one, for they may have a new version. */
async function answer(request) {
  if (request.mode !== 'navigate') return (await caches.match(request, { cacheName: VERSION })) ?? fetch(request);
  return fetch(request).catch(async () => (await caches.match(request, { cacheName: VERSION, ignoreSearch: true })) ?? Response.error());
}

addEventListener('install', (event) => event.waitUntil(keepFiles()));
addEventListener('activate', (event) => event.waitUntil(removeOldVersions()));
addEventListener('fetch', (event) => event.respondWith(answer(event.request)));
