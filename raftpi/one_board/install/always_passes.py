"""Find checks that pass although the service is gone."""

import re

from raftpi.one_board.entries import Entry

_QUOTED = re.compile(r"""\\.|'[^']*'|"(\\.|[^"\\])*\"""", re.DOTALL)
# Only a plain text at the end: `[m]osquitto` and a further `| grep -v grep` do work.
_TEXT = r"""\s+['"]?(?P<text>\w[\w./ -]*?)['"]?(\s+\d?>\s?\S+)*['"]?$"""
_PS_GREP = re.compile(rf"\bps\s+(-?aux|ax|-ef)w*\s*\|\s*grep(\s+-[qiEF]+)*{_TEXT}")
_PGREP = re.compile(rf"^(?P<parent>timeout\s.*)?pgrep\s+(-f|--full){_TEXT}")
# In a container or on another machine, they do not see the processes of the check.
_ELSEWHERE = re.compile(r"\b(exec|ssh)\s.*\b(ps|pgrep)\s")
_USE_PGREP = "Ask the service itself, or write `pgrep -x PROGRAM`"


def check_hazard(entry: Entry) -> str | None:
    """Return why the entry's check always passes, and the remedy. It knows only the usual slips."""
    if "&>" in _QUOTED.sub("_", entry.check):
        return (
            "/bin/sh takes `&>` as the start of a background job, so that part of the check "
            "always passes. Write `>/dev/null 2>&1`"
        )
    if _ELSEWHERE.search(entry.check):
        return None
    if _PS_GREP.search(entry.check):
        return f"grep finds its own command, so the check always passes. {_USE_PGREP}"
    found = _PGREP.search(entry.check)
    if found and (found["parent"] or found["text"] in entry.name):
        process = "timeout" if found["parent"] else f"raftpi one-board run {entry.name}"
        return f"`pgrep -f` finds the process `{process}`, so the check always passes. {_USE_PGREP}"
    return None
