"""Free disk space: `raftpi doctor` names the need, and a full disk refuses only new entries."""

from raftpi.config.schema import keys_of
from raftpi.doctor.disk import judge_space
from raftpi.doctor.finding import Severity
from raftpi.health.disk_space import SEGMENT_COUNT

SEGMENT_BYTES = keys_of("storage")["segment_bytes"].default
REQUIRED_BYTES = SEGMENT_COUNT * SEGMENT_BYTES
TABLE = {"free disk space": f"{REQUIRED_BYTES >> 20} MiB; `segment_bytes`"}


def severity(free_bytes):
    return judge_space(
        free_bytes=free_bytes, total_bytes=10 * REQUIRED_BYTES, segment_bytes=SEGMENT_BYTES
    ).severity


def test_less_free_space_than_four_log_files_is_a_problem():
    assert severity(REQUIRED_BYTES - 1) is Severity.PROBLEM
    assert severity(REQUIRED_BYTES) is not Severity.PROBLEM
