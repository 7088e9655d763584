"""What is wrong with the installation on this board, although its daemon may run."""

from raftpi.config.file import Config
from raftpi.config.report_file import SERVICE_RUNTIME
from raftpi.health.problem import Problem
from raftpi.health.problem_kinds import Kind
from raftpi.system.systemctl import run_systemctl

# With --root it reads the files itself, and so needs no D-Bus.
IS_ENABLED = ("--root=/", "is-enabled", "raftpi.service")
ENABLE = "`sudo systemctl enable raftpi`"
# The answers with which a boot does not start the unit (systemctl(1)).
_REMEDIES = dict.fromkeys(("disabled", "enabled-runtime", "linked", "linked-runtime"), ENABLE) | {
    "masked": f"`sudo systemctl unmask raftpi` and {ENABLE}"
}


def installation_problems(config: Config) -> list[Problem]:
    """Return the problems, which are none if the daemon is no service of systemd."""
    if config.node.runtime != SERVICE_RUNTIME:
        return []
    try:
        answer = run_systemctl(*IS_ENABLED)
    except FileNotFoundError:
        return []
    name, state = config.me.name, answer.stdout.strip()
    if state not in _REMEDIES:
        return []
    reason = f"the daemon on {name} would not start at the next boot, because its unit is {state}"
    remedy = f"run {_REMEDIES[state]} there, and wait two minutes for the next check"
    return [Problem(Kind.UNIT_DISABLED.id(name), reason, remedy)]
