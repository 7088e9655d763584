"""The gateway of the page in a real browser: drills, their reports, and errors."""

from collections.abc import Callable

import pytest

from tests.integration.playground.visitor import Visitor, expect_healthy

pytestmark = [pytest.mark.slow, pytest.mark.alone]

DRILL_MS = 60_000


@pytest.mark.soak
def test_a_drill_runs_and_its_report_can_be_shown(visit: Callable[..., Visitor]) -> None:
    visitor = visit()
    expect_healthy(visitor.page)
    started = visitor.run(
        "return send('POST', '/v1/drills', { drill: 'kill-leader', duration_s: 2 }, 15000);"
    )
    assert started["status"] == 202, started
    state = visitor.run(
        """
        const until = performance.now() + argument;
        while (performance.now() < until) {
          await sleep(100);
          const { json } = await send('GET', '/v1/drills/current', null, 5000);
          if (json.phase === 'done') return json;
        }
        """,
        DRILL_MS,
    )
    assert state["acknowledged_count"] > 0
    assert (state["verdict"]["lost_count"], state["verdict"]["linearizable"]) == (0, "yes"), state
    image = visitor.run(
        "return (await connection.send(argument, { method: 'GET' })).text();",
        f"/v1/drills/{state['id']}.svg",
    )
    assert image.startswith("<svg")


def test_errors_have_the_same_form_as_on_a_board(visit: Callable[..., Visitor]) -> None:
    visitor = visit()
    expect_healthy(visitor.page)
    missing = visitor.run("return send('GET', '/client/read/nothing', null, 15000);")
    assert (missing["status"], missing["json"]["title"]) == (404, "Not Found")
    invalid = visitor.run("return send('POST', '/client/submit', { command: 'FROB' }, 15000);")
    assert (invalid["status"], invalid["json"]["outcome"]) == (400, "failed")
