"""The decisions of `make boards`.

tests/deployment/boards/test_first_hour.py runs it on virtual boards.
"""

import os
import subprocess
import sys
from contextlib import ExitStack
from types import SimpleNamespace

import pytest
import yaml

from installer import paths, yaml_text
from installer.computer import credentials, inventory
from installer.facts.board import from_result, with_cluster
from installer.facts.request import Request
from installer.prepare import checks, command_line, login
from installer.record import next_steps
from installer.session import Session
from raftpi.errors import UsageError
from tests import ROOT
from tests.deployment.installer.boards import NOW_S, board, probe_result, state


@pytest.mark.parametrize(
    ("facts", "expected"),
    [
        ({"time_s": NOW_S - 3600}, "its clock says 2027-01-15 07:00 UTC"),
        ({"time_s": NOW_S + 8 * 86_400}, "sudo date -s"),
        ({"python": "3.9"}, "Debian has Python 3.9, but raftpi needs 3.11"),
        ({"boot_id": "a"}, "the same board as a."),
        ({"unresolved": "a off"}, "cannot resolve a, so"),
    ],
)
def test_a_problem_is_reported_for_its_board(facts, expected):
    (found,) = checks.problems([board("a"), board("b", **facts)], NOW_S)
    assert found.startswith("b: ")
    assert expected in found


def test_an_installed_board_may_have_a_wrong_clock():
    assert checks.problems([board("a", installed="yes", time_s=0)], NOW_S) == []


def test_only_apt_and_the_first_boot_are_waited_for():
    assert board("a", locks="/run/crond.pid\r\n/var/lib/apt/lists/lock\r\n").is_busy
    assert board("a", first_boot="yes").is_busy
    assert not board("a", locks="/var/lib/raftpi/lock\r\n").is_busy


def test_the_fastest_model_leads_and_one_board_decides_for_wifi():
    zero = board("zero1.local", model="Raspberry Pi Zero 2 W Rev 1.0", wifi="yes")
    pi4 = board("pi4.local", model="Raspberry Pi 4 Model B Rev 1.5")
    text = inventory.text(inventory.first_hosts([zero, pi4]), [], "web-tokens-2.toml")
    assert "raftpi_web_tokens: web-tokens-2.toml\n" in text
    assert yaml.safe_load(text)["raftpi"]["hosts"]["pi4"] == {
        "ansible_host": "pi4.local",
        "raftpi_id": 2,
        "raftpi_priority": 10,
    }
    assert text.count("raftpi_priority") == 1
    assert "ansible_user: anna\n    raftpi_people: [anna]\n    raftpi_timing: wifi\n" in text
    assert "raftpi_lamp:" not in text


def test_beside_a_model_that_is_not_known_no_board_gets_a_priority():
    models = ("Zero 2 W Rev 1.0", "4 Model B Rev 1.5", "Zero 3 W Rev 1.0")
    boards = [board(f"pi{n}.local", model=f"Raspberry Pi {one}") for n, one in enumerate(models)]
    assert "raftpi_priority" not in str(inventory.first_hosts(boards))


def test_a_new_inventory_opens_the_gateway_only_in_a_comment():
    def listen(text):
        return yaml.safe_load(text)["raftpi"]["vars"].get("raftpi_web_listen")

    hosts = inventory.first_hosts([board("pi1.local"), board("pi2.local")])
    text = inventory.text(hosts, [], "tokens")
    assert listen(text) is None
    assert listen(text.replace("# raftpi_web_listen", "raftpi_web_listen")) == "0.0.0.0:8000"
    from_boards = {name: one | {"raftpi_web_listen": "0.0.0.0:80"} for name, one in hosts.items()}
    rebuilt = inventory.text(from_boards, [], "tokens")
    assert (listen(rebuilt), rebuilt.count("raftpi_web_listen")) == ("0.0.0.0:80", 1)


def test_equal_boards_with_addresses_and_different_users():
    hosts = inventory.first_hosts([board("192.0.2.1"), board("192.0.2.2", user="no")])
    text = inventory.text(hosts, [], "tokens")
    assert "    pi2:\n      ansible_host: 192.0.2.2\n" in text
    assert '      ansible_user: "no"\n      raftpi_people: ["no"]\n' in text
    assert "  vars:\n    raftpi_timing: wired\n" in text
    assert "raftpi_priority" not in text


@pytest.mark.parametrize("word", ["-v", "anna@", "pi1:22", "{{pi}}"])
def test_an_invalid_board_is_refused(word):
    with pytest.raises(UsageError, match="is no host name"):
        inventory.parse_targets([word])


def test_new_credentials_destroy_no_earlier_ones(home):
    directory = home / ".config/raftpi"
    key = credentials.new_client()["public"]
    credentials.create_token(credentials.free_tokens_path())
    hashes = (home / "web-tokens.toml").read_text()
    token = credentials.token_path().read_text()
    assert credentials.use_cluster(f"first {key}".encode())
    assert not credentials.use_cluster(b"does not know the key")
    assert credentials.new_client()["public"] == key
    credentials.create_token(credentials.free_tokens_path())
    assert (home / "web-tokens-2.toml").exists()
    assert (home / "web-tokens.toml").read_text() == hashes
    assert credentials.use_cluster(f"second {key}".encode(), directory=directory)
    assert (directory / "token.1").read_text() == token
    assert (directory / "trusted.toml.1").read_text() == f"first {key}"
    assert {path.stat().st_mode & 0o777 for path in directory.iterdir()} == {0o600}


def test_a_limited_key_gets_the_addresses_too(home):
    rights = f'public = "{credentials.new_client()["public"]}"'
    assert next_steps.use_cluster(
        [state(1, texts={"trusted.toml": "nodes", "rights.toml": rights})]
    )
    assert (home / ".config/raftpi/trusted.toml").read_text() == "nodes"


def test_the_command_is_linked_and_replaces_no_other(home, monkeypatch):
    link = home / ".local/bin/raftpi"
    monkeypatch.setenv("PATH", str(link.parent))
    assert next_steps.link_command() == ""
    link.unlink()
    link.write_text("mine")
    assert sys.prefix in next_steps.link_command()
    assert link.read_text() == "mine"


def test_git_ignores_the_secrets_of_the_manual():
    secrets = ["anna.key", "ansible/web.key", "ansible/web-tokens.toml", "cluster-keys/pi1/a"]
    secrets += ["pico-cluster/a", "raftpi-cluster/a", "keys.jsonl.gz", "ansible/inventory.yml"]
    secrets += ["ansible/web-tokens-2.toml", "ansible/inventory.draft.yml", "ansible/playbook.log"]
    secrets += ["token.new", "keys.new", "keys-before-recovery.jsonl", "keys-practice.jsonl.gz"]
    ignored = subprocess.check_output(["git", "check-ignore", *secrets], cwd=ROOT, text=True)
    assert ignored.split() == secrets


def test_the_last_step_contacts_this_cluster_and_reports_a_failure(home, monkeypatch):
    monkeypatch.setenv("RAFTPI_DIR", "another-cluster")
    trusted = f"damaged {credentials.new_client()['public']}"
    text, _ = next_steps.report([state(1, texts={"trusted.toml": trusted})], "", lambda _: "Well.")
    there, here = text.split("on this computer:")
    assert "on pi1:\nWell." in there
    assert str(home / ".config/raftpi/trusted.toml") in here
    assert "pull a cable" not in text


def test_a_board_cannot_choose_an_option_of_ssh():
    assert not board("a", user="a -oProxyCommand=x").is_usable


def test_sudo_may_speak_any_language():
    result = probe_result("a", sudo="yes")
    result["sudo"] = {"rc": 1, "stdout": "sudo: Ein Passwort ist notwendig"}
    assert from_result(result).needs_sudo_password
    (found,) = checks.login_problems([from_result(result, has_password=True)])
    assert "sudo does not work (sudo: Ein Passwort" in found


def test_the_advice_for_a_board_that_is_not_found_names_imager_and_wifi():
    text = "ssh: Could not resolve hostname a.local: Name or service not known"
    (found,) = checks.login_problems([from_result(probe_result("a") | {"login": {"msg": text}})])
    for cause in ("Imager 2.0.12", "2.4 GHz", "mixed WPA2/WPA3"):
        assert cause in found


def silent(host, reason):
    return from_result(probe_result(host) | {"login": {"msg": reason}})


def test_a_member_that_is_off_needs_no_advice_on_imager_but_a_new_board_does():
    off, new = silent("pi2.local", "No route to host"), silent("attic", "No route to host")
    for_member, for_new = checks.login_problems(
        with_cluster([board("pi1.local", installed="yes"), off, new])
    )
    assert for_member.endswith("its network, and its ansible_host in the inventory.")
    assert "Imager" in for_new
    assert "Imager" in checks.login_problems(with_cluster([board("pi1.local"), off]))[0]


def test_a_name_that_is_not_found_is_tried_again_first():
    unknown = silent("pi2.local", "ssh: Could not resolve hostname pi2.local")
    assert "\n    Try again first" in checks.login_problems([unknown])[0]
    answers = iter([[unknown], [board("pi2.local")]])
    ansible = SimpleNamespace(probe=answers.__next__, inventories=())
    (found,) = login.log_in(Session(Request(), ansible, ExitStack()), [])
    assert found.is_usable


@pytest.mark.parametrize("facts", [{"mdns": "yes"}, {}])
def test_avahi_is_advised_only_where_it_is_missing(facts):
    boards = [board("a.local"), board("b.local", unresolved="a.local", **facts)]
    (found,) = checks.problems(boards, NOW_S)
    assert ("Try again first" in found, "avahi" in found) == (bool(facts), not facts)


@pytest.mark.parametrize("user_id", [0, 1000])
def test_a_refused_login_under_sudo_advises_a_run_without_it(monkeypatch, user_id):
    monkeypatch.setenv("SUDO_USER", "anna")
    monkeypatch.setattr(os, "geteuid", lambda: user_id)
    (found,) = checks.login_problems([silent("a", "root@a: Permission denied (publickey).")])
    assert ("Run this without sudo" in found) == (user_id == 0)


@pytest.mark.parametrize("start", ["", "\ufeff", "# my boards\r\n"])
def test_an_inventory_in_ini_form_is_named(start):
    paths.INVENTORY.write_text(f"{start}[raftpi]\r\npi1 raftpi_id=1\r\n")
    with pytest.raises(UsageError, match=r"(?s)is in INI form.*ansible-inventory"):
        inventory.check_syntax()


def test_equal_remedies_are_printed_once():
    reasons = {"a": "No route to host", "b": "Connection refused", "c": "Connection timed out"}
    boards = [
        from_result(probe_result(name) | {"login": {"msg": reason}})
        for name, reason in reasons.items()
    ]
    silent, refusing = checks.problems(boards, NOW_S)
    first, second, remedy = silent.splitlines()
    assert first == "a: it is not reachable (No route to host)."
    assert second == "c: it is not reachable (Connection timed out)."
    assert remedy.startswith("    Check its name, power")
    assert "but not by SSH" in refusing
    assert "WPA3" not in refusing


def test_a_host_key_is_removed_by_the_name_under_which_it_is_stored():
    text = "IDENTIFICATION HAS CHANGED!\nHost key for [a.local]:2222 has changed and you have"
    (found,) = checks.login_problems([from_result(probe_result("a") | {"login": {"msg": text}})])
    assert found.endswith("ssh-keygen -R '[a.local]:2222'")


@pytest.mark.parametrize(
    ("own", "used"), [("xx_XX.UTF-8", "C.UTF-8"), ("C", "C.UTF-8"), ("C.UTF-8", "")]
)
def test_ansible_gets_a_locale_that_exists(own, used):
    program = "from installer.playbooks import usable_locale; print(usable_locale(), end='')"
    environment = os.environ | {"LC_ALL": own}
    assert (
        subprocess.check_output(
            [sys.executable, "-c", program], cwd=ROOT, env=environment, text=True
        )
        == used
    )


@pytest.mark.parametrize(
    ("words", "expected"),
    [
        ("PLAYBOOK=stop BOARD=pi3", "does not know BOARD"),
        ("PLAYBOOK=stop BOARDS=pi3", "write raftpi_board=NAME"),
        ("PLAYBOOK=stop raftpi_bord=pi3", "did you mean raftpi_board"),
        ("PLAYBOOK=stop raftpi_board=", "is empty"),
        ("PLAYBOOK=upgrade raftpi_board=pi1", "--limit NAME"),
        ("raftpi_board=pi1", "Only these playbooks take raftpi_board"),
        ("PLAYBOOK=inventory.example", "only: add, demo, readdress"),
        ("PLAYBOOK=site ARGS=-iother.yml", "ARGS takes"),
        ("ARG=--check", "make boards-site ARGS=--check"),
        ("ARGS=--check", "make boards-site ARGS=--check"),
    ],
)
def test_a_word_that_would_have_no_effect_is_refused(words, expected, monkeypatch):
    monkeypatch.setattr(paths, "PLAYBOOKS", ROOT / "ansible")
    with pytest.raises(UsageError, match=expected):
        command_line.parse(words.split())


def make(*words):
    """Run make with a stand-in for the environment, and for the installer, which prints words."""
    stand_ins = ["boards_environment=true", "build_wheel=true", "boards_run=printf '<%s>'"]
    return subprocess.run(
        ["make", *stand_ins, *words], cwd=ROOT, capture_output=True, text=True, check=False
    )


def test_make_passes_variables_as_they_are_typed(monkeypatch):
    monkeypatch.setenv("ARGS", "--check")
    printed = make("boards-restore", "-e", 'raftpi_backup_file=Anna\'s "keys" `1`').stdout
    assert "<PLAYBOOK=restore><ARGS=--check>" in printed
    assert '<raftpi_backup_file=Anna\'s "keys" `1`>' in printed


@pytest.mark.parametrize(
    "words",
    ["boards-remove --check", "boards --check", "boards-stop pi3", "boards-stop -e --check"],
)
def test_make_runs_nothing_with_the_arguments_of_other_programs(words):
    done = make(*words.split())
    assert (done.returncode, done.stdout) == (2, "")


@pytest.mark.parametrize(
    "text", ["no", "010", "1e3", "a: b", "ü 🔥", "\x1b[2J\n", "", "~", "1.2.3.4:80"]
)
def test_a_text_stays_a_text(text):
    written = yaml_text.value({text: [text]})
    assert written.isprintable()
    assert yaml.safe_load(written) == {text: [text]}


@pytest.mark.parametrize("text", ["{{ 1 }}", "{% x %}", "#jinja2:variable_start_string:'['\n["])
def test_a_text_becomes_no_template(text):
    assert yaml_text.value({text: [text]}).count("!unsafe") == 2


@pytest.mark.parametrize("start", ["", "\ufeff"])
@pytest.mark.parametrize("newline", ["\n", "\r\n"])
@pytest.mark.parametrize(
    "template",
    [
        "raftpi:\n  hosts:\n    a:\n      x: 1  # Küche 🔥\n<    b: 2\n>\n  # all\n  vars: {}\n",
        "all:\n children:\n  raftpi:\n     hosts:\n         a: {x: 1}\n<         b: 2\n>",
        "raftpi:\n  hosts:\n    a:\n<    b: 2\n>  vars:\n",
        "raftpi:\n  hosts:\n    a:\n      x: |\n        1\n<    b: 2\n>  vars:\n",
        "raftpi:\n  hosts:\n    a: &x\n      y: 1\n    c: *x\n<    b: 2\n>",
        "raftpi:\n  hosts:  # none\n<    b: 2\n>",
        "raftpi:\n  vars: {}\n<  hosts:\n    b: 2\n>",
    ],
)
def test_new_lines_leave_all_others_as_they_are(template, newline, start):
    head, new, tail = (start + template).replace("\n", newline).replace(">", "<").split("<")
    assert yaml_text.inserted(head + tail, ["hosts"], ["b: 2"]) == head + new + tail


@pytest.mark.parametrize("clients", [" []  # none", "", "\n    - a", "\n      - a\n"])
def test_a_client_is_added_to_any_list(clients):
    text = f"raftpi:\n  vars:\n    raftpi_clients:{clients}"
    added = yaml.safe_load(yaml_text.inserted(text, ["vars", "raftpi_clients"], ["- b"]))
    assert added["raftpi"]["vars"]["raftpi_clients"] == ["a"] * ("a" in clients) + ["b"]


@pytest.mark.parametrize(
    "text", ['{"raftpi": {"hosts": {"a": {}}}}', "[raftpi]\na", "$ANSIBLE_VAULT"]
)
def test_other_forms_are_left_to_the_owner(text):
    with pytest.raises(UsageError, match=r"yourself.*\n    b: 2"):
        yaml_text.inserted(text, ["hosts"], ["b: 2"])
