"""For which Unix user a program says that it writes."""

import os
import pwd
import sys

import pytest

from raftpi.client.io import acting_user

ACCOUNTS = {uid: pwd.struct_passwd((name, *[""] * 6)) for uid, name in ((0, "root"), (5, "bob"))}


@pytest.mark.parametrize(
    ("uid", "environment", "expected"),
    [
        pytest.param(5, {"USER": "bob"}, b"user bob", id="login"),
        pytest.param(0, {}, b"user root", id="service of root"),
        pytest.param(0, {"USER": "root", "SUDO_USER": "anna"}, b"user anna", id="sudo"),
        pytest.param(5, {"USER": "bob", "SUDO_USER": "anna"}, b"user anna", id="sudo -u"),
        pytest.param(61415, {"USER": "thermostat"}, b"user thermostat", id="DynamicUser"),
        pytest.param(5, {"USER": "root"}, b"user bob", id="after setuid"),
        pytest.param(6, {"USER": "", "SUDO_USER": ""}, b"user 6", id="container"),
    ],
)
def test_a_program_acts_for_the_caller_of_sudo_or_its_user(monkeypatch, uid, environment, expected):
    monkeypatch.setattr(os, "environ", environment)
    monkeypatch.setattr(os, "geteuid", lambda: uid)
    monkeypatch.setattr(pwd, "getpwuid", ACCOUNTS.__getitem__)
    monkeypatch.setattr(acting_user, "_unix_user", acting_user._unix_user.__wrapped__)
    assert acting_user.acts_for() == expected


def test_in_a_browser_a_program_acts_for_the_visitor(monkeypatch):
    with monkeypatch.context() as browser:
        browser.setattr(sys, "platform", "emscripten")
        browser.delattr(os, "geteuid")
        declared = acting_user.acts_for()
    assert declared == b"you"
