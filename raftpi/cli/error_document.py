"""What `--json` prints for an error."""

from raftpi.errors import RaftpiError

# The field `error` of the JSON document that `--json` prints, by exit code.
KINDS = {
    1: "refused",
    2: "usage",
    3: "unknown",
    4: "unavailable",
    5: "lost",
    10: "configuration",
    11: "directory",
    12: "damage",
    13: "io",
    14: "space",
    15: "newer",
    16: "keys",
    17: "memory",
}


def error_document(error: RaftpiError) -> dict[str, object]:
    """Return the JSON document for an error."""
    kind = KINDS.get(error.exit_code, "refused")
    return {"error": kind, "message": " ".join(str(error).split())}
