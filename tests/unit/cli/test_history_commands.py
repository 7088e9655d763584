"""What `raftpi forget` prints."""

from raftpi.history import History
from tests.unit.cli.test_history_table import CHANGE


def test_forget_says_if_the_history_had_nothing(client, run):
    changes = {b"wifi": (CHANGE,), b"wfi": ()}
    client.history = lambda key, **_: History(
        revision=8, complete_after=3, changes=changes[key], forgotten=()
    )
    client.forget = lambda key, **_: 9
    assert [run("forget", key)[1] for key in ("wifi", "wfi")] == [
        "committed at index 9; the old values of wifi are forgotten\n",
        "committed at index 9, but the history had no change of wfi\n",
    ]
