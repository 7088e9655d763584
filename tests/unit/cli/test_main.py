"""Help, error messages and exit codes of the command."""

import gc
import json
import subprocess
import sys
from argparse import Namespace
from pathlib import Path

import pytest

from raftpi import __version__, errors
from raftpi.cli import main as main_module
from raftpi.cli.main import main
from raftpi.local_cluster.files import create_files


@pytest.fixture(autouse=True)
def _nothing_around(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    for name in ("RAFTPI_ENDPOINTS", "RAFTPI_DIR"):
        monkeypatch.delenv(name, raising=False)


def raising(monkeypatch: pytest.MonkeyPatch, error: BaseException) -> None:
    """Let every command raise this error."""

    def run(arguments: Namespace) -> int:
        raise error

    monkeypatch.setattr("raftpi.cli.arguments.parse", lambda words: Namespace(run=run))


def test_the_version_is_printed(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--version"]) == 0
    assert capsys.readouterr().out == f"raftpi {__version__}\n"


COMMANDS = ["demo", "cluster", "node", "status", "put", "get", "delete", "list", "cas", "transfer"]


def test_the_help_names_every_command_and_has_examples(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--help"]) == 0
    text = capsys.readouterr().out
    for command in COMMANDS:
        assert f"\n  {command} " in text
    assert "examples:" in text
    assert "exit codes:" in text


@pytest.mark.parametrize("command", COMMANDS)
def test_each_command_has_help(command: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main([command, "--help"]) == 0
    assert f"raftpi {command}" in capsys.readouterr().out


@pytest.mark.parametrize("action", ["start", "status", "logs", "kill", "stop", "clean"])
def test_each_cluster_action_has_help(action: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["cluster", action, "--help"]) == 0
    assert "--dir" in capsys.readouterr().out


@pytest.mark.parametrize(
    "words",
    [
        [],
        ["pot"],
        ["put", "key"],
        ["put", "", "value", "--endpoints", "h:1"],
        ["get"],
        ["get", "key", "--jsn"],
        ["get", "key"],
        ["get", "key", "--timeout", "0"],
        ["get", "key", "--timeout", "nan"],
        ["get", "key", "--timeout", "soon"],
        ["get", "key", "--endpoints", "nonsense"],
        ["get", "key", "--config", "missing.toml"],
        ["cas", "key", "new", "--endpoints", "h:1"],
        ["cas", "key", "old", "new", "--absent", "--endpoints", "h:1"],
        ["status", "--dir", "nowhere"],
        ["node", "--config"],
        ["cluster"],
        ["cluster", "kill"],
        ["cluster", "kill", "0"],
        ["cluster", "start", "--nodes", "0"],
        ["cluster", "start", "--nodes", "10"],
        ["cluster", "start", "--nodes", "three"],
        ["cluster", "start", "1", "--nodes", "3"],
        ["cluster", "start", "1"],
        ["cluster", "stop"],
        ["cluster", "clean"],
        ["cluster", "logs"],
        ["cluster", "status"],
    ],
)
def test_wrong_arguments_end_with_2_and_one_line(
    words: list[str], capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    assert main(words) == 2
    printed = capsys.readouterr()
    assert printed.out == ""
    assert printed.err.startswith("raftpi: ")
    assert printed.err.count("\n") == 1
    assert list(tmp_path.iterdir()) == []


def test_with_json_an_error_is_also_a_document(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["get", "key", "--json"]) == 2
    printed = capsys.readouterr()
    document = json.loads(printed.out)
    assert document["error"] == "usage"
    assert printed.err == f"raftpi: {document['message']}\n"


@pytest.mark.parametrize(
    ("error", "code", "kind"),
    [
        (errors.Refused("the value is too large"), 1, "refused"),
        (errors.UsageError("no"), 2, "usage"),
        (errors.Timeout("no answer"), 3, "unknown"),
        (errors.Unavailable("no quorum"), 4, "unavailable"),
        (errors.ConfigurationError("bad key"), 10, "configuration"),
        (errors.DirectoryRefused("in use"), 11, "directory"),
        (errors.DamagedData("rot"), 12, "damage"),
        (errors.StorageFailure("EIO"), 13, "io"),
        (errors.NoSpace("full"), 14, "space"),
        (errors.NewerVersion("newer"), 15, "newer"),
        (errors.KeyProblem("keys"), 16, "keys"),
        (OSError(13, "Permission denied", "/x"), 1, "refused"),
    ],
)
def test_every_error_has_its_code_and_kind(
    error: Exception,
    code: int,
    kind: str,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    raising(monkeypatch, error)
    assert main(["status", "--json"]) == code
    printed = capsys.readouterr()
    assert json.loads(printed.out)["error"] == kind
    assert printed.err.startswith("raftpi: ")
    assert "Traceback" not in printed.err


def test_a_message_of_several_lines_becomes_one(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    raising(monkeypatch, errors.Refused("first\n   second"))
    assert main(["status"]) == 1
    assert capsys.readouterr().err == "raftpi: first second\n"


def test_a_configuration_error_has_one_line_for_each_problem(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    raising(monkeypatch, errors.ConfigurationError("x:1: first\nx:2: second"))
    assert main(["web", "--json"]) == 10
    printed = capsys.readouterr()
    assert printed.err == "raftpi: x:1: first\nx:2: second\n"
    assert json.loads(printed.out)["message"] == "x:1: first x:2: second"


def test_an_interrupt_is_quiet(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    raising(monkeypatch, KeyboardInterrupt())
    assert main(["status"]) == 130
    assert capsys.readouterr() == ("", "")


def test_a_closed_pipe_is_no_error(tmp_path: Path) -> None:
    record = create_files(tmp_path / "c", 1, None, chaos=False, timing="wired")
    Path(record.nodes[0].config).with_name("log").write_text("line\n" * 100_000)
    words = ["cluster", "logs", "-n", "100000", "--dir", str(tmp_path / "c")]
    with subprocess.Popen(
        [sys.executable, "-m", "raftpi", *words],
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        cwd=Path(__file__).parents[3],
    ) as process:
        assert process.stdout is not None
        assert process.stderr is not None
        assert process.stdout.readline() == b"line\n"
        process.stdout.close()
        assert process.stderr.read() == b""
        assert process.wait() == main_module.PIPE_CLOSED


def test_json_after_two_dashes_is_no_option(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["put", "--endpoints", "nonsense", "--", "key", "--json"]) == 2
    assert capsys.readouterr().out == ""


def test_the_help_imports_nothing_heavy() -> None:
    code = (
        "import sys; from raftpi.cli.main import main; main(['--help']); "
        "print([m for m in ('zmq','msgpack','textual','asyncio','logging','subprocess','json')"
        " if m in sys.modules], file=sys.stderr)"
    )
    done = subprocess.run(
        [sys.executable, "-c", code],
        cwd=Path(__file__).parents[3],
        capture_output=True,
        text=True,
        check=True,
    )
    assert done.stderr == "[]\n"


def test_the_daemon_does_not_load_the_parsers() -> None:
    code = (
        "import sys; from raftpi.cli.main import main; code = main(['node', '--config', '/none']); "
        "print(code, 'raftpi.daemon.loop' in sys.modules, 'argparse' in sys.modules)"
    )
    done = subprocess.run(
        [sys.executable, "-c", code],
        cwd=Path(__file__).parents[3],
        capture_output=True,
        text=True,
        check=True,
    )
    assert done.stdout == "10 True False\n"


def test_a_program_that_calls_main_keeps_its_garbage_collector(client: object) -> None:
    before = gc.get_threshold()
    main(["get", "mode"])
    assert gc.get_threshold() == before


@pytest.mark.parametrize("module", ["msgpack", "zmq"])
@pytest.mark.parametrize("words", [["doctor"], ["node", "--config", "raftpi.toml"]])
def test_a_missing_package_is_named_without_a_traceback(module: str, words: list[str]) -> None:
    program = (
        f"import sys; sys.modules[{module!r}] = None; "
        "from raftpi.cli.main import main; sys.exit(main())"
    )
    command = [sys.executable, "-c", program, *words]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    (line,) = done.stderr.splitlines()
    assert (done.returncode, f"`sudo apt install python3-{module}`" in line) == (1, True)
