"""Find units whose Docker containers could run without the lock.

Docker's engine runs a container outside the control group of the unit that asks for it, so the
fence cannot kill it. The unit must end it, and the engine must not start it again.
"""

import re

from raftpi.system.systemctl import systemctl

_REMEDY = "Write the unit as in examples/containers/README.md"
_SETTINGS = ("ExecStartPre", "ExecStart", "ExecStartPost", "ExecStopPost")
# systemd shows a command without its quotes, so a call inside `sh -c` looks like any other.
_COMMAND = re.compile(
    r"^(\w+)=\{ path=.*? ; argv\[\]=(.*?) ; ignore_errors=", re.MULTILINE | re.DOTALL
)
_PROGRAM = r"(?<![^\s;&|(`])(?:\S*/bin/)?docker(?:-compose)?"
_OPTIONS = r"(?:\s+-\S+(?:\s+[^-\s]\S*)?)*"
_DOCKER = rf"{_PROGRAM}{_OPTIONS}(?:\s+(?:compose|container){_OPTIONS})?\s+"
_ARGUMENTS = r"(?:\s[^;&|\n]*)?\s"

_STARTS = re.compile(rf"{_DOCKER}(?:run|start|restart|up)\b")
_ENDS_AT_ONCE = re.compile(
    rf"{_DOCKER}(?:kill|rm{_ARGUMENTS}(?:-f|--force)"
    rf"|(?:down|stop){_ARGUMENTS}(?:-t|--time|--timeout)[= ]?0)\b"
)
# Only with a plain `docker run` does the command line show the restart policy.
_RUNS_WITHOUT_POLICY = re.compile(
    rf"{_PROGRAM}{_OPTIONS}(?:\s+container)?\s+run\b(?![^;&|\n]*--restart[= ](?!no\b))"
)
_REMOVES_POLICY = re.compile(rf"{_DOCKER}update{_ARGUMENTS}--restart[= ]no\b")


def container_hazard(unit: str) -> str | None:
    """Return why a Docker container of a unit could run on two boards, and the remedy, or None.

    It sees the unit's own command lines, but not the scripts that they run. Raises RaftpiError
    and OSError.
    """
    commands = _commands(unit)
    before_start = commands["ExecStartPre"]
    start = "\n".join([before_start, commands["ExecStart"], commands["ExecStartPost"]])
    if not _STARTS.search(start):
        return None
    causes = []
    if not _ENDS_AT_ONCE.search(commands["ExecStopPost"]):
        causes.append("no ExecStopPost= kills it, so it can run longer than the unit")
    may_have_policy = _STARTS.search(_RUNS_WITHOUT_POLICY.sub("", start))
    if may_have_policy and not _REMOVES_POLICY.search(before_start):
        causes.append("with a restart policy, Docker starts it again after a power cut")
    if not causes:
        return None
    return (
        f"{unit} starts a Docker container that could run on two boards: "
        f"{'; '.join(causes)}. {_REMEDY}"
    )


def _commands(unit: str) -> dict[str, str]:
    """Return the command lines of each setting, one on a line."""
    # Not `properties`, because a setting with several commands is shown several times.
    shown = systemctl("show", f"--property={','.join(_SETTINGS)}", unit)
    commands = dict.fromkeys(_SETTINGS, "")
    for setting, command in _COMMAND.findall(shown):
        commands[setting] += f"{command}\n"
    return commands
