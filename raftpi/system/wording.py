"""Names in messages: a list in a sentence, and the name that somebody has probably meant."""

from collections.abc import Iterable

# A suggestion may be typed without a second look, so `restart` must not lead to `restore`.
_LEAST_SIMILARITY = 0.8


def join_names(names: Iterable[str]) -> str:
    """Return names as "pi1", "pi1 and pi2" or "pi1, pi2 and pi3"."""
    listed = list(names)
    return f"{', '.join(listed[:-1])} and {listed[-1]}" if len(listed) > 1 else "".join(listed)


def closest_name(typed: str, known: Iterable[str]) -> str | None:
    """Return the known name of which `typed` is a misspelling, or None. Case does not count."""
    import difflib  # only needed for mistakes; the daemon should not keep it in memory

    # With a blank at each end, a name of three letters is similar enough despite a wrong letter.
    names = {f" {name.lower()} ": name for name in known}
    close = difflib.get_close_matches(f" {typed.lower()} ", names, n=1, cutoff=_LEAST_SIMILARITY)
    return names[close[0]] if close else None
