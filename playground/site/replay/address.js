// Keeps the address of the page a link to the live run that it shows, so that a reload loses nothing.

// Browsers refuse to change the address many times a second.
const INTERVAL_MS = 500;

let timer = 0;
let written = '';
let writtenHref = '';

const describe = ({ live, timeUs }) => `${live.hash} ${live.endUs} ${timeUs}`;

/** Write the address now. */
export async function writeAddress(player) {
  const before = location.href;
  written = describe(player);
  const fragment = await player.live.link(player.timeUs).catch(() => null); // the next action tells the error
  // Meanwhile the visitor may have gone to another run.
  if (!fragment || ![before, writtenHref].includes(location.href)) return;
  history.replaceState(null, '', `#${fragment}`);
  writtenHref = location.href;
}

/** Write the address soon, if the run or the time has changed. */
export function followWithAddress(player) {
  if (timer || written === describe(player)) return;
  const before = location.href;
  timer = setTimeout(async () => {
    const own = timer;
    if (location.href === before) await writeAddress(player);
    if (timer !== own) return;
    timer = 0;
    followWithAddress(player); // the picture may have changed meanwhile
  }, INTERVAL_MS);
}

/** Take the address as it is for a link to what this player shows. Without a player, only stop following. */
export function keepAddress(player) {
  clearTimeout(timer);
  timer = 0;
  writtenHref = '';
  written = player ? describe(player) : '';
}
