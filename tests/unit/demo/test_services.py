"""The services on a panel of the terminal."""

import pytest

from raftpi.demo.screen import panel_layout
from raftpi.demo.services import service_lines
from raftpi.one_board.report.location_texts import Group
from raftpi.one_board.report.locations import State

GROUPS = [Group(State.RUNNING, "runs here", ("mosquitto", "unbound", "heater", "node-red"))]


@pytest.mark.parametrize(
    ("width", "line_count", "lines"),
    [
        (22, 4, ["runs here: mosquitto,", "unbound, heater,", "node-red"]),
        (22, 2, ["runs here: mosquitto,", "unbound, heater +1"]),
        (40, 1, ["runs here: mosquitto, unbound, heater +1"]),
        (10, 1, ["runs here: mosquitto +3"]),
        (22, 0, []),
    ],
)
def test_what_does_not_fit_is_counted(width, line_count, lines):
    assert service_lines(GROUPS, width, line_count) == lines


@pytest.mark.parametrize(
    ("size", "service_count", "columns", "panel_lines"),
    [((80, 24), 1, 3, 10), ((80, 24), 7, 3, 13), ((80, 20), 1, 1, 2), ((60, 16), 7, 1, 1)],
)
def test_the_panels_make_room(size, service_count, columns, panel_lines):
    layout = panel_layout(*size, 3, service_count)
    assert (layout.columns, layout.panel_lines) == (columns, panel_lines)
