"""`raftpi web-token`: create and delete tokens."""

import json
from pathlib import Path

import pytest

from raftpi.config.removed_file import removal_digest
from raftpi.web.tokens import read_tokens
from tests.unit.cli.conftest import Run


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return tmp_path / "tokens.toml"


def test_only_the_token_goes_to_standard_output(run: Run, path: Path) -> None:
    code, out, err = run("web-token", "anna", "--file", str(path))
    assert (code, len(out.split())) == (0, 1)
    assert "allows anna to only read" in err
    assert out.strip() not in err
    assert [(token.name, token.role) for token in read_tokens(path)] == [("anna", "read")]


def test_the_json_of_an_admin_token(run: Run, path: Path) -> None:
    code, out, _ = run("web-token", "anna", "--admin", "--file", str(path), "--json")
    said = json.loads(out)
    assert (code, said["name"], said["role"]) == (0, "anna", "admin")
    assert read_tokens(path)[0].role == "admin"


def test_a_token_can_be_deleted(run: Run, path: Path) -> None:
    run("web-token", "anna", "--file", str(path))
    assert run("web-token", "anna", "--remove", "--file", str(path))[0] == 0
    assert read_tokens(path) == ()
    assert run("web-token", "anna", "--remove", "--file", str(path))[0] == 16


def test_the_token_file_comes_from_the_configuration(run: Run, path: Path, tmp_path: Path) -> None:
    config = tmp_path / "raftpi.toml"
    text = "[node]\nid = 1\n{}\n[[member]]\nid = 1\nname = 'pi1'\n" + "".join(
        f"{name} = 'tcp://127.0.0.1:{port}'\n"
        for name, port in (("peer", 1), ("client", 2), ("status", 3))
    )
    config.write_text(text.format(""))
    code, _, err = run("web-token", "anna", "--config", str(config))
    assert code == 10
    assert "tokens = " in err
    config.write_text(text.format(f"[web]\ntokens = '{path}'"))
    code, _, err = run("web-token", "anna", "--config", str(config))
    assert code == 0 and "only on this board" in err and "Still accepted" not in err
    assert "Or copy this file to the other boards" in err
    assert read_tokens(path)[0].name == "anna"
    assert "only on this board" not in run("web-token", "anna", "--file", str(path))[2]
    # Without keys, the nodes tell each other nothing.
    assert "older copy" in run("web-token", "anna", "--remove", "--config", str(config))[2]


@pytest.mark.parametrize(("words", "label"), [(["--remove"], "the"), ([], "the old")])
def test_the_last_line_names_a_token_that_boards_still_have(run, path, words, label) -> None:
    run("web-token", "guest", "--file", str(path))
    last = run("web-token", "guest", *words, "--file", str(path))[2].splitlines()[-1]
    assert last.startswith(f"raftpi: Still accepted: {label} token guest, on boards with an older")
    assert "make boards" in last
    assert list(path.parent.glob("removed.txt")) == []


def test_a_removal_that_fails_names_the_token_in_its_last_line(run, path) -> None:
    run("web-token", "guest", "--file", str(path))
    assert "Still" not in run("web-token", "gust", "--remove", "--file", str(path))[2]
    path.write_text(path.read_text() + "[[token]]\n")
    code, _, err = run("web-token", "guest", "--remove", "--file", str(path))
    assert (code, err.endswith("Still accepted: the token guest\n")) == (16, True)


@pytest.fixture
def config(path, tmp_path):
    config = tmp_path / "raftpi.toml"
    config.write_text(
        f"[node]\nid = 1\nruntime = '{tmp_path}'\n[web]\ntokens = '{path}'\n"
        f"[security]\nkeys = '{tmp_path}'\ntrusted = '{tmp_path}/trusted.toml'\n"
        "[[member]]\nid = 1\nname = 'pi1'\npeer = 'tcp://127.0.0.1:1'\n"
        "client = 'tcp://127.0.0.1:2'\nstatus = 'tcp://127.0.0.1:3'\n"
    )
    return config


def test_a_typo_in_a_renewal_leaves_the_old_token_valid(run, path, config) -> None:
    run("web-token", "attic", "--write", "attic/", "--config", str(config))
    before = read_tokens(path)
    assert run("web-token", "attic", "--write", "attic/*", "--config", str(config))[0] == 2
    assert read_tokens(path) == before
    assert not config.with_name("removed.txt").exists()


def test_a_board_lists_the_tokens_that_it_removes_or_renews(run, path, config, tmp_path) -> None:
    hashes = []
    for _ in range(2):
        run("web-token", "guest", "--config", str(config))
        hashes.append(read_tokens(path)[0].sha256)
    code, _, err = run("web-token", "guest", "--remove", "--config", str(config))
    assert code == 0
    assert "Still accepted: the token guest, only on boards that have not heard" in err
    assert run("web-token", "guest", "--remove", "--config", str(config))[0] == 16
    assert (tmp_path / "removed.txt").read_text().splitlines() == hashes


def test_the_list_of_a_board_marks_removed_tokens(run, path, config, tmp_path) -> None:
    board = ("--config", str(config))
    for name in ("anna", "guest", "ex"):
        run("web-token", name, *board)
    earlier, ex = path.read_text(), read_tokens(path)[2]
    run("web-token", "guest", "--remove", *board)
    path.write_text(earlier)
    (tmp_path / "heard-removals").write_text(f"2 own {removal_digest(ex.sha256)}\n")
    lines = run("web-token", "--list", *board)[1].splitlines()
    assert [line.split()[1] for line in lines] == ["read", "removed", "removed"]
    (tmp_path / "removed.txt").write_text("")
    tokens = json.loads(run("web-token", "--list", "--json", *board)[1])["tokens"]
    assert [one["name"] for one in tokens if one.get("removed")] == ["ex"]


def test_an_invalid_user_name_is_a_usage_error(run: Run, path: Path) -> None:
    code, _, err = run("web-token", 'an"na', "--file", str(path))
    assert code == 2
    assert "letters" in err
    assert not path.exists()


def test_the_list_shows_who_has_which_rights(run: Run, path: Path) -> None:
    file = ("--file", str(path))
    run("web-token", "anna", "--admin", *file)
    run("web-token", "bert", *file)
    run("web-token", "attic", "--write", "attic/", "--read", "a\nb", "--read", "set/", *file)
    code, out, _ = run("web-token", "--list", *file)
    assert code == 0
    assert [" ".join(line.split()) for line in out.splitlines()] == [
        "anna admin read and change everything",
        "bert read only read",
        "attic limited write 'attic/' and read 'a\\nb', 'set/'",
    ]
    assert json.loads(run("web-token", "--list", "--json", *file)[1])["tokens"][1:] == [
        {"name": "bert", "role": "read"},
        {"name": "attic", "role": "limited", "read": ["a\nb", "set/"], "write": ["attic/"]},
    ]


@pytest.mark.parametrize(
    "words",
    [
        (),
        ("anna", "--list"),
        ("anna", "--read", ""),
        ("anna", "--write", "attic/*"),
        ("anna", "--write", "\udcff"),
        ("anna", "--admin", "--read", "attic/"),
        ("anna", "--remove", "--write", "attic/"),
    ],
)
def test_unclear_rights_change_nothing(run: Run, path: Path, words: tuple[str, ...]) -> None:
    assert run("web-token", *words, "--file", str(path))[0] == 2
    assert not path.exists()


@pytest.mark.parametrize(
    ("first", "second", "expected"),
    [
        ("--read a/ --write b/", "", ("limited", ("a/",), ("b/",))),
        ("--read a/ --write b/", "--read c/", ("limited", ("c/",), ())),
        ("--read a/", "--admin", ("admin", (), ())),
        ("--admin", "", ("read", (), ())),
    ],
)
def test_only_flags_widen_a_renewed_token(run: Run, path: Path, first, second, expected) -> None:
    for flags in (first, second):
        assert run("web-token", "attic", *flags.split(), "--file", str(path))[0] == 0
    assert [(one.role, one.read, one.write) for one in read_tokens(path)] == [expected]


def test_a_comma_in_a_prefix_gets_a_hint(run: Run, path: Path) -> None:
    _, _, err = run("web-token", "attic", "--read", "a/,b/", "--file", str(path))
    assert "--read a/ --read b/" in err
    assert read_tokens(path)[0].read == ("a/,b/",)


@pytest.mark.parametrize("command", ["web-token --list --file", "keys show"])
def test_an_empty_list_is_no_error(run: Run, tmp_path: Path, command: str) -> None:
    path = tmp_path / "rights.toml"
    path.touch(0o600)
    code, out, err = run(*command.split(), str(path))
    assert (code, out) == (0, "")
    assert " no " in err
