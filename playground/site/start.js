// Starts the cluster, and then shows the dashboard.
import { keepOffline } from './offline.js';

const [bar, text] = document.querySelector('#loading').children;
let arrivedBytes = 0;
let announcedBytes = 0;

const megabytes = (bytes) => (bytes / 1e6).toFixed(1);

function showProgress(arrived, announced) {
  arrivedBytes += arrived;
  announcedBytes += announced;
  Object.assign(bar, { max: announcedBytes, value: arrivedBytes });
  text.textContent = arrivedBytes < announcedBytes ? `${megabytes(arrivedBytes)} of ${megabytes(announcedBytes)} MB` : 'Starting the nodes';
}

try {
  // In here, because it fails if the browser allows the site no storage.
  const { startCluster } = await import('./cluster.js');
  await startCluster(showProgress);
  await import('./static/main.js');
  await import('./story.js');
  await import('./busy.js');
  await import('./windows.js');
  await import('./pre-vote.js');
} catch (error) {
  bar.remove();
  text.textContent = `The cluster did not start: ${error.message}`;
  throw error;
}

await keepOffline();
