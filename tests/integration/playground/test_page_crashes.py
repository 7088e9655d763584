"""All workers are ended again and again while clients write: nothing confirmed is lost."""

from collections.abc import Callable

import pytest

from tests.integration.playground.conftest import SITE, StaticServer
from tests.integration.playground.visitor import Visitor, expect_healthy
from tests.support.soak import soak_except, soak_size

pytestmark = [pytest.mark.slow, pytest.mark.alone]

SOAK_ROUND_COUNT = soak_size(10, full=25)
CLIENT_COUNT = 8
# Returns how many writes were confirmed, and how many of them are missing.
CRASH_ALL = """
const confirmed = new Set();
let isOver = false;
let onConfirmed = () => {};
const write = async (client) => {
  for (let number = 0; !isOver; number++) {
    const key = `crash/${client}/${number}`;
    if (!await put(key, 'x')) continue;
    confirmed.add(key);
    onConfirmed();
  }
};
const clients = Array.from({ length: argument.clients }, (_, client) => write(client));
for (let round = 0; round < argument.rounds; round++) {
  const count = confirmed.size;
  while (confirmed.size < count + 10) await sleep(5);
  await sleep(Math.random() * 300);
  // Just after an answer, a transaction that should have ended before is most likely under way.
  await new Promise((resolve) => { onConfirmed = resolve; });
  for (const id of nodeIds) kill(id, 0);
}
isOver = true;
await Promise.all(clients);
const count = confirmed.size;
for (const key of await keysWith('crash/')) confirmed.delete(key);
return [count, confirmed.size];
"""

STORE = "  async store(changes) {\n"
# Returns at once. Each transaction takes at least 20 ms, as on a slow disk: a fast one would often
# have ended before the worker does.
STORE_TOO_LATE = """
  #last = Promise.resolve();
  async store(changes) {
    this.#last = this.#last.then(() => new Promise((resolve) => { setTimeout(resolve, 20); }))
      .then(() => this.storeNow(changes));
  }
  async storeNow(changes) {
"""


def crash_all(visit: Callable[..., Visitor], rounds: int) -> tuple[int, int]:
    visitor = visit()
    expect_healthy(visitor.page)
    confirmed, lost = visitor.run(CRASH_ALL, {"clients": CLIENT_COUNT, "rounds": rounds})
    return confirmed, lost


@pytest.mark.parametrize("rounds", soak_except([2], [2, SOAK_ROUND_COUNT]))
def test_nothing_confirmed_is_lost(visit: Callable[..., Visitor], rounds: int) -> None:
    confirmed, lost = crash_all(visit, rounds)
    assert confirmed >= 10 * rounds
    assert lost == 0


@pytest.mark.soak
def test_an_answer_before_the_transaction_has_ended_is_noticed(
    visit: Callable[..., Visitor], server: StaticServer
) -> None:
    """Otherwise the test above would find nothing."""
    (path,) = SITE.glob("*/page-storage.js")
    before, after = path.read_text().split(STORE)
    server.replacements[path.name] = f"{before}{STORE_TOO_LATE}{after}".encode()
    _, lost = crash_all(visit, SOAK_ROUND_COUNT)
    assert lost > 0
