"""Joins pages of different revisions into the state of one revision. Nothing here waits."""

from collections.abc import Callable

from raftpi.coordination import KeyChange, LockState, StatePage, Watched
from raftpi.errors import Refused


class PagedRead:
    """Reads all keys or locks from the node of a watch as they are at one `revision`.

    They come in pages, and each page may have a newer revision than those before. Then the changes
    in between follow for the names that were read already. So `take` is called for each name in
    their order, and perhaps again later: its last call for a name counts.
    """

    def __init__(self, revision: int, take: Callable[[KeyChange | LockState], None]) -> None:
        """`revision` is the lowest one that is wanted."""
        self.revision = revision
        self._take = take
        self._size_bytes = 0
        # The last page has the names after `_earlier` up to `_read_to`, at `_page_revision`.
        self._earlier = self.read_to = b""
        self._page_revision = 0
        self._has_more = True

    @property
    def is_complete(self) -> bool:
        return not self._has_more and self.revision >= self._page_revision

    @property
    def needs_page(self) -> bool:
        """Whether a page comes next. Otherwise the changes after `revision` do."""
        return self.revision >= self._page_revision

    def take_page(self, page: StatePage, limit_bytes: int) -> None:
        self._size_bytes += sum(len(key.key) + len(key.value or b"") for key in page.keys)
        if 0 < limit_bytes < self._size_bytes:
            raise Refused(
                f"these keys and their values have more than {limit_bytes} bytes; "
                "watch a longer prefix"
            )
        if not self.read_to:
            self.revision = page.revision
        self._earlier, self._page_revision = self.read_to, page.revision
        for item in _items(page):
            self.read_to = name_of(item)
            self._take(item)
        self._has_more = page.has_more and self.read_to != self._earlier

    def take_changes(self, watched: Watched) -> None:
        for change in _items(watched):
            name = name_of(change)
            is_read = name <= self.read_to or not self._has_more
            if name <= self._earlier or (is_read and change.revision > self._page_revision):
                self._take(change)
        self.revision = watched.revision


def _items(answer: StatePage | Watched) -> tuple[KeyChange | LockState, ...]:
    """Return the keys or locks in an answer. It has only one of the two."""
    return answer.keys or answer.locks


def name_of(item: KeyChange | LockState) -> bytes:
    return item.key if isinstance(item, KeyChange) else item.name


def exists(item: KeyChange | LockState) -> bool:
    """Return whether a key has a value, or a lock has a holder or somebody waits for it."""
    if isinstance(item, KeyChange):
        return item.value is not None
    return item.token > 0 or item.waiting_count > 0
