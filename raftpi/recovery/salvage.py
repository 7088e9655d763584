"""Reads the keys that are left in a damaged backup or export, line by line.

A line has no checksum of its own. It counts as damaged if it is no key, or if it breaks the order
or the revisions of a backup. A changed letter that does neither is not found.
"""

import errno
import zlib
from collections.abc import Iterable, Iterator
from gzip import GzipFile
from typing import IO, Any

from raftpi.command import Item
from raftpi.errors import UsageError
from raftpi.json_input import MAX_JSON_BYTES, JsonReader, decoded
from raftpi.recovery.key_documents import MESSAGE, item_of

# What the kernel reads at once. A read that fails loses no more.
PAGE_BYTES = 4096
# After so much in one piece, the disk is taken for gone.
MAX_UNREADABLE_BYTES = 16 * 1024 * 1024
# Damaged gzip data gives text that is made of earlier lines, so the lines before the first one that
# is found may be wrong too.
DOUBTFUL_COUNT = 3
MAX_NOTE_COUNT = 20


class Salvage:
    """One pass over a damaged file.

    `notes` say what was skipped. `stated_count` is the number of keys by the last line, if that
    can be read.
    """

    def __init__(self, file: IO[bytes], *, is_compressed: bool, revision: int | None) -> None:
        """`revision` is that in the first line of a backup, or None without that line."""
        self.notes: list[str] = []
        self.stated_count: int | None = None
        self._file, self._is_compressed, self._revision = file, is_compressed, revision

    def items(self) -> Iterator[Item]:
        """Yield each key that seems right once; with the first line of a backup, in their order."""
        lines = self._entries()
        lines = _unique(lines) if self._revision is None else _ordered(lines)
        if self._is_compressed:
            lines = _before_damage(lines)
        before, first, last = "", 0, 0
        gap_count = 0
        for number, item in lines:
            if item is None:
                first, last = first or number, number
                continue
            if first:
                gap_count += 1
                if gap_count <= MAX_NOTE_COUNT:
                    after = f"{before} and " if before else ""
                    self.notes.append(f"skips {_span(first, last)}, {after}before {_name(item)}")
            before, first = f"after {_name(item)}", 0
            yield item
        if gap_count > MAX_NOTE_COUNT:
            self.notes.append(f"skips lines at {gap_count - MAX_NOTE_COUNT} more places")
        if first:
            self.notes.append(f"skips all from line {first} on" + (f", {before}" if before else ""))

    def _entries(self) -> Iterator[tuple[int, Item | None]]:
        """Yield the number of each line with its key, or with None if it is damaged."""
        number = 0
        try:
            for number, line in enumerate(_lines(decoded(self._chunks())), start=1):
                if not line.strip() or MESSAGE.match(line):
                    continue
                document = _document(line)
                if document.keys() == {"keys", "sha256"} and type(document["keys"]) is int:
                    self.stated_count = document["keys"]
                elif "format" not in document:
                    yield number, self._item(document)
        except (EOFError, OSError, zlib.error):
            yield number + 1, None

    def _item(self, document: dict[str, Any]) -> Item | None:
        try:
            item = item_of(document)
        except UsageError:
            return None
        return item if self._revision is None or 1 <= item.revision <= self._revision else None

    def _chunks(self) -> Iterator[bytes]:
        """Yield the content, with zeros for what the disk cannot read. gzip data ends there."""
        self._file.seek(0)
        if self._is_compressed:
            unpacked = GzipFile(fileobj=self._file, mode="rb")
            while chunk := unpacked.read1(PAGE_BYTES):
                yield chunk
            return
        offset = failed_bytes = 0
        while True:
            try:
                self._file.seek(offset)
                chunk, failed_bytes = self._file.read(PAGE_BYTES), 0
            except OSError as error:
                chunk, failed_bytes = bytes(PAGE_BYTES), failed_bytes + PAGE_BYTES
                if error.errno != errno.EIO or failed_bytes > MAX_UNREADABLE_BYTES:
                    raise
            if not chunk:
                return
            yield chunk
            offset += len(chunk)


def _lines(chunks: Iterable[str]) -> Iterator[str]:
    """Yield the lines in a text. Raises EOFError at one that is too long for JSON."""
    pieces: list[str] = []
    size_bytes = 0
    for chunk in chunks:
        *ends, rest = chunk.split("\n")
        for end in ends:
            yield "".join([*pieces, end])
            pieces, size_bytes = [], 0
        size_bytes += len(rest.encode(errors="replace"))
        pieces.append(rest)
        if size_bytes > MAX_JSON_BYTES:
            raise EOFError
    yield "".join(pieces)


def _document(line: str) -> dict[str, Any]:
    """Return the object that is all of a line, or {}."""
    size = 16 * PAGE_BYTES
    reader = JsonReader((line[at : at + size] for at in range(0, len(line), size)), "")
    try:
        document = reader.value()
    except UsageError:
        return {}
    return document if isinstance(document, dict) and not reader.peek() else {}


Lines = Iterator[tuple[int, Item | None]]


def _unique(lines: Lines) -> Lines:
    """Take a line for damaged if an earlier one has its key."""
    seen: set[bytes] = set()
    for number, item in lines:
        yield number, None if item is None or item.key in seen else item
        if item is not None:
            seen.add(item.key)


def _ordered(lines: Lines) -> Lines:
    """Take the lines for damaged that break the order; both, if either of two may be the cause."""
    last = b""
    held: tuple[int, Item | None] | None = None
    for number, found in lines:
        item = found if found is not None and found.key > last else None
        if held is not None:
            if held[1] is not None and item is not None and item.key <= held[1].key:
                held, item = (held[0], None), None
            last = last if held[1] is None else held[1].key
            yield held
        held = number, item
    if held is not None:
        yield held


def _before_damage(lines: Lines) -> Lines:
    """End some lines before the first damaged one."""
    held: list[tuple[int, Item | None]] = []
    for line in lines:
        held.append(line)
        if line[1] is None:
            yield held[0][0], None
            return
        if len(held) > DOUBTFUL_COUNT:
            yield held.pop(0)
    yield from held


def _span(first: int, last: int) -> str:
    return f"line {first}" if first == last else f"the lines {first} to {last}"


def _name(item: Item) -> str:
    return f"the key {item.key[:100].decode(errors='backslashreplace')!r}"
