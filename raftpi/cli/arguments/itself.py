"""The arguments of the commands about the command `raftpi` itself."""

from raftpi.cli import run
from raftpi.cli.parser import Commands, bare_command


def add_help(commands: Commands) -> None:
    text = "print the help of a command"
    helping = bare_command(commands, "help", text, "raftpi help cluster start", run.help_show)
    helping.add_argument("command", metavar="COMMAND", nargs="*", help="default: all commands")


def add_version(commands: Commands) -> None:
    version = bare_command(commands, "version", "print the version", "", run.version)
    version.add_argument("--json", action="store_true", help="print JSON")


def add_completion(commands: Commands) -> None:
    text = "print a script with which the shell completes commands and options"
    example = "source <(raftpi completion bash)"
    completion = bare_command(commands, "completion", text, example, run.completion)
    completion.add_argument("shell", choices=("bash", "zsh"))


COMMANDS = {"help": add_help, "version": add_version, "completion": add_completion}
