"""The check that all boards use the same keys, rights and tokens, and this one its own files."""

from collections.abc import Sequence

from raftpi.config.file import Config
from raftpi.doctor.finding import CheckResult, advice, ok, problem, unknown
from raftpi.errors import KeyProblem
from raftpi.health.access import INVALID, RELOAD, access_problems
from raftpi.health.problem_kinds import Level
from raftpi.status import NodeStatus
from raftpi.transport.keys import read_trust
from raftpi.transport.rights_file import key_digests, read_rights, rights_path

NAME = "access"


def check_access(config: Config, statuses: Sequence[NodeStatus]) -> list[CheckResult]:
    """Compare the boards. There is no result for a cluster without keys and tokens."""
    # A gateway may have tokens of its own on purpose.
    results = [
        (advice if found.kind.value.level is Level.ADVICE else problem)(
            NAME, found.text, found.remedy
        )
        for found in access_problems(statuses)
    ]
    if config.security.keys is None:
        return results
    reported = {status.id: status.access for status in statuses if status.access}
    if config.me.id in reported:
        results += _check_reloaded(config, reported[config.me.id])
    if missing := [member.name for member in config.members if member.id not in reported]:
        text = f"cannot compare the keys, rights and tokens of {', '.join(missing)}"
        remedy = "start or upgrade these boards, and use sudo or a key with a role"
        results.append(unknown(NAME, text, remedy))
    return results or [ok(NAME, "all boards have the same keys, rights and tokens")]


def _check_reloaded(config: Config, in_use: dict[str, str]) -> list[CheckResult]:
    trusted = config.security.trusted
    try:
        in_files = key_digests(read_trust(trusted), read_rights(rights_path(trusted)))
    except KeyProblem as error:
        return [unknown(NAME, f"cannot compare the daemon with its files: {error}")]
    return [
        problem(NAME, f"the {kind} that {config.me.name} uses differ from its file", RELOAD)
        for kind, digest in in_files.items()
        if in_use.get(kind) not in (digest, INVALID)
    ]
