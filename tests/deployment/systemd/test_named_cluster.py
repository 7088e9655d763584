"""The role and the units name their cluster: a practice cluster may run where they start."""

import re

from tests import ROOT

# The word after the program, also in a list of arguments or after an expression of the role.
CALL = re.compile(
    r"""(?:/usr/local/bin/raftpi|raftpi_new_command)['"]?,?(?: }})? +['"]?([a-z][a-z-]+)(.*)"""
)
# These search for no cluster. `if` is of an expression.
WITHOUT_SEARCH = {"one-board", "keys", "node", "notify", "if"}
PATTERNS = ("ansible/**/*.yml", "systemd/*.service", "examples/*/*.service", "examples/*/*.yml")


def test_every_call_of_the_command_names_the_cluster():
    calls = [
        (path.name, word, rest)
        for pattern in PATTERNS
        for path in ROOT.glob(pattern)
        for word, rest in CALL.findall(path.read_text())
        if word not in WITHOUT_SEARCH
    ]
    assert {"status", "restore", "recover", "rejoin", "backup", "lock"} <= {one[1] for one in calls}
    assert [call for call in calls if not re.search("--(config|directory|help)", call[2])] == []
