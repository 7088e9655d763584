"""The commands `node`, `web`, `demo`, `led`, `strip` and `doctor`: other parts of raftpi."""

import textwrap
from importlib import util
from pathlib import Path
from typing import TYPE_CHECKING

from raftpi.cli.output import print_json, print_line
from raftpi.cli.parser import USUAL_COLUMNS
from raftpi.errors import ConfigurationError
from raftpi.system.extras import install_advice

if TYPE_CHECKING:
    from argparse import Namespace

    from raftpi.doctor.finding import CheckResult

TEXT_COLUMNS = 100


def node(arguments: "Namespace") -> int:
    """Run the daemon, or only check its configuration."""
    from raftpi.daemon.main import run

    return run(arguments.config, arguments.check)


def web(arguments: "Namespace") -> int:
    """Run the HTTP gateway until a signal stops it."""
    try:
        from raftpi.web.server import run
    except ModuleNotFoundError as error:
        raise ConfigurationError(
            f"the gateway needs the Python module {error.name}. On a board: sudo apt install "
            "python3-starlette python3-uvicorn python3-prometheus-client python3-zmq "
            f"python3-msgpack. {install_advice('demo')}"
        ) from error

    return run(arguments.config, arguments.listen)


def demo(arguments: "Namespace") -> int:
    """Run the demo until the user ends it."""
    from raftpi.demo import run_demo

    return run_demo(arguments.nodes, arguments.dir, arguments.base_port, web=arguments.web)


def led(arguments: "Namespace") -> int:
    """Control the status LED until a signal stops it, or run its self-test."""
    try:
        from raftpi.led.process import run
    except ModuleNotFoundError as error:
        raise ConfigurationError(
            f"the status LED needs the Python module {error.name}: sudo apt install "
            "python3-gpiozero python3-lgpio python3-zmq python3-msgpack"
        ) from error

    return run(arguments.config, self_test=arguments.self_test)


def strip(arguments: "Namespace") -> int:
    """Control the LED strip until a signal stops it, or run its self-test."""
    from raftpi.strip.process import run

    return run(Path(arguments.config), self_test=arguments.self_test)


def doctor(arguments: "Namespace") -> int:
    """Check this board and print the results. Return 1 if there is a problem."""
    from raftpi.config.file import load_config
    from raftpi.doctor.disk import acknowledge_damage
    from raftpi.doctor.examination import examine, problem_count
    from raftpi.doctor.finding import HostSystem, run_command

    host = HostSystem(root=Path("/"), run=run_command, has_module=has_module)
    if arguments.acknowledge:
        results = [acknowledge_damage(load_config(arguments.config).node.data)]
    else:
        results = examine(Path(arguments.config).absolute(), host)
    count = problem_count(results)
    if arguments.json:
        print_json({"findings": [as_json(result) for result in results], "problems": count})
    else:
        for line in report(results):
            print_line(line)
    return 1 if count else 0


def has_module(name: str) -> bool:
    """Return whether Python could import this module, without importing it."""
    return util.find_spec(name) is not None


def as_json(result: "CheckResult") -> dict[str, str]:
    """Return one result as an item of the list `findings` of `raftpi doctor --json`."""
    return {
        "name": result.name,
        "verdict": result.severity.value,
        "text": result.text,
        "remedy": result.remedy,
    }


def report(results: "list[CheckResult]", width: int = TEXT_COLUMNS) -> list[str]:
    """Return the lines to print: name, severity and text of each result, and its remedy below."""
    name_columns = max(len(result.name) for result in results)
    indent = " " * (name_columns + 11)
    lines: list[str] = []
    for result in results:
        head = f"{result.name.ljust(name_columns)}  {result.severity.value.ljust(7)}  "
        # A configuration file may have several problems, one on each line.
        for text in result.text.splitlines():
            lines += _wrapped(text, head, indent, width)
            head = indent
        if result.remedy:
            # Only the terminal may wrap it, because a line break would divide a copied command.
            lines.append(f"{indent}-> {result.remedy}")
    counts = {
        kind: sum(result.severity.value == kind for result in results)
        for kind in ("problem", "advice", "unknown")
    }
    lines += ["", ", ".join(f"{kind}: {count}" for kind, count in counts.items())]
    return lines


def _wrapped(text: str, first: str, rest: str, width: int) -> list[str]:
    # Words are not split, so that paths can be copied.
    return textwrap.wrap(
        text,
        width=max(width, USUAL_COLUMNS),
        initial_indent=first,
        subsequent_indent=rest,
        break_long_words=False,
        break_on_hyphens=False,
    )
