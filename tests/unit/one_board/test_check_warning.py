"""`apply` warns of a check that works in bash, but always passes in /bin/sh."""

import pytest

from raftpi.one_board.entries import Entry
from raftpi.one_board.install.warnings import entry_warnings


def warnings_of(check):
    return entry_warnings([Entry("dns", address="192.168.1.53", check=check)])


@pytest.mark.parametrize("check", ["dig x &>/dev/null", "dig 'x' &>> 'log'", "a \"it's\" &> 'b'"])
def test_the_redirection_of_bash_gets_a_warning(check):
    (warning,) = warnings_of(check)
    assert warning.startswith("dns: /bin/sh takes `&>`")


@pytest.mark.parametrize(
    "check", ["dig x >/dev/null 2>&1", "bash -c 'dig x &>/dev/null'", r'a "\"&>"', r"a \&>b"]
)
def test_other_checks_get_none(check):
    assert warnings_of(check) == []
