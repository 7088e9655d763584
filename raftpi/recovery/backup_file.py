"""Backup files, and what `raftpi export` writes and people save: keys as lines of JSON.

A backup has a header line, a line for each key, and a last line with their number and a checksum of
all lines before it (docs/FORMAT.md, "Backups"). `KeyFile` reads it, and also lines without header
and checksum, and a list as `raftpi list --json` prints it. It may be compressed with gzip.
"""

import json
import zlib
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from gzip import GzipFile
from hashlib import sha256
from io import TextIOWrapper
from typing import IO, Any, cast

from raftpi.command import Item
from raftpi.errors import NewerVersion, Refused, UsageError
from raftpi.json_documents import check_fields, entry_document, parse_data

FORMAT = "raftpi backup"
VERSION = 1
# The usual level 6 takes twice the time on a small board, and saves a few percent.
COMPRESSION = 3
GZIP_MAGIC = b"\x1f\x8b"
READ_BYTES = 1024 * 1024

_encode = json.JSONEncoder(ensure_ascii=False).encode


@dataclass(frozen=True, slots=True, kw_only=True)
class BackupHeader:
    """What a backup says of the cluster. All keys are as they were at `revision`.

    `term` is the highest known one, `level` the feature level, and `longest_ttl_ms` the longest
    time to live of a lease that has requested a lock. `made` is the time by the clock of the
    machine that wrote the file.
    """

    cluster_id: int
    revision: int
    term: int
    level: int
    longest_ttl_ms: int
    made: str


def entry_line(item: Item, *, is_stale: bool = False) -> bytes:
    """Return the line of a key, as UTF-8. `is_stale`: there may be a newer value."""
    document = entry_document(item.key, item.value, item.revision)
    return _line({**document, "stale": True} if is_stale else document)


def write_backup(file: IO[bytes], header: BackupHeader, items: Iterable[Item]) -> int:
    """Write a backup with these keys, which must be in their order. Return their number."""
    digest = sha256()
    count = 0
    line = _line(
        {
            "format": FORMAT,
            "version": VERSION,
            "cluster_id": f"{header.cluster_id:016x}",
            "revision": header.revision,
            "term": header.term,
            "level": header.level,
            "longest_ttl_ms": header.longest_ttl_ms,
            "made": header.made,
        }
    )
    digest.update(line)
    file.write(line)
    for count, item in enumerate(items, start=1):  # noqa: B007  # the last one is the result
        line = entry_line(item)
        digest.update(line)
        file.write(line)
    file.write(_line({"keys": count, "sha256": digest.hexdigest()}))
    return count


def compressed(file: IO[bytes]) -> IO[bytes]:
    """Return a file that writes to this one. Close it first. The result is always the same."""
    return cast(IO[bytes], GzipFile("", "wb", COMPRESSION, file, mtime=0))


def _line(document: dict[str, object]) -> bytes:
    return _encode(document).encode() + b"\n"


class KeyFile:
    """The keys in a file. `header` is None if it is no backup.

    A backup is checked completely when this object is made, and its keys are then read again. So it
    is refused before anything is changed. `count` is the number of its keys. `place` says where in
    another file the last key was. `is_empty`: there is not a single line.
    """

    def __init__(self, file: IO[bytes], name: str) -> None:
        """Read the beginning of a file that allows `seek`, and of a backup everything.

        `name` is that of the file, for messages. Raises Refused if it is damaged, NewerVersion, and
        UsageError if there is neither a backup nor JSON in it.
        """
        self._name = name
        file.seek(0)
        is_compressed = file.read(len(GZIP_MAGIC)) == GZIP_MAGIC
        file.seek(0)
        self._file = cast(IO[bytes], GzipFile(fileobj=file)) if is_compressed else file
        self.header: BackupHeader | None = None
        self.is_empty = False
        self.count = 0
        self.place = ""
        try:
            first = self._file.readline()
            self.is_empty = not first
            document = _parsed(first)
            if isinstance(document, dict) and document.get("format") == FORMAT:
                self.header = self._header(document)
                self.count = self._check(first)
        except (EOFError, OSError, zlib.error) as error:
            raise self._damaged(error) from error

    def items(self) -> Iterator[Item]:
        """Yield all keys. Raises UsageError, with its place, for the first one that is none."""
        self._file.seek(0)
        try:
            yield from self._lines_of_backup() if self.header is not None else self._others()
        except (EOFError, OSError, zlib.error) as error:
            raise self._damaged(error) from error

    # --- backups ----------------------------------------------------------------------------

    def _header(self, document: dict[str, Any]) -> BackupHeader:
        version = document.get("version")
        if type(version) is int and version > VERSION:
            raise NewerVersion(
                f"{self._name} was written by a newer version of raftpi: install that version"
            )
        try:
            return BackupHeader(
                cluster_id=int(document["cluster_id"], 16),
                revision=_whole(document["revision"]),
                term=_whole(document["term"]),
                level=_whole(document["level"]),
                longest_ttl_ms=_whole(document["longest_ttl_ms"]),
                made=str(document.get("made", "")),
            )
        except (KeyError, TypeError, ValueError) as error:
            raise self._damaged(f"its first line is wrong: {error}") from error

    def _check(self, first: bytes) -> int:
        """Read the rest of the file, and return the number of keys that it states."""
        digest = sha256()
        count, last = -1, first
        while line := self._file.readline():
            digest.update(last)
            count, last = count + 1, line
        end = _parsed(last)
        if not isinstance(end, dict) or "sha256" not in end:
            raise self._damaged(f"its last line is missing, after {max(count, 0)} keys")
        if end != {"keys": count, "sha256": digest.hexdigest()}:
            raise self._damaged("the checksum in its last line is that of other content")
        return count

    def _lines_of_backup(self) -> Iterator[Item]:
        next(self._file)
        for _ in range(self.count):
            yield _item(_parsed(next(self._file)))

    def _damaged(self, reason: object) -> Refused:
        return Refused(f"{self._name} is damaged: {reason}")

    # --- other files ------------------------------------------------------------------------

    def _others(self) -> Iterator[Item]:
        """Yield the keys of lines, or of one JSON document for all."""
        encoding = json.detect_encoding(self._file.read(4))
        self._file.seek(0)
        # Bytes that are no text become characters that no key may have, so they are found below.
        text = TextIOWrapper(self._file, encoding, "surrogateescape")
        try:
            if self._has_lines(text):
                for number, line in enumerate(text, start=1):
                    self.place = f"line {number}"
                    if line.strip():
                        yield self._parse(line)
            else:
                yield from self._list(text.read())
        except UnicodeError as error:
            raise UsageError(f"{self._name} is no text: {error}") from error
        finally:
            text.detach()

    def _has_lines(self, text: TextIOWrapper) -> bool:
        """Return whether the first line is a JSON object of its own, and no list of keys."""
        first = next((line for line in text if line.strip()), "")
        text.seek(0)
        document = _parsed(first)
        return not first or (isinstance(document, dict) and "entries" not in document)

    def _parse(self, line: str) -> Item:
        return self._item(self._document(line))

    def _document(self, text: str, *, is_whole_file: bool = False) -> object:
        try:
            return json.loads(text)
        except json.JSONDecodeError as error:
            if is_whole_file:
                self.place = f"line {error.lineno}"
            raise self.mistake(f"no JSON: {error.msg}, at character {error.colno}") from error
        except (ValueError, RecursionError) as error:
            if is_whole_file:
                self.place = "its JSON"
            raise self.mistake("a number is too long, or it is nested too deeply") from error

    def _list(self, text: str) -> Iterator[Item]:
        document = self._document(text, is_whole_file=True)
        if isinstance(document, dict):
            if "error" in document:
                raise UsageError(f"{self._name} is not complete: {document.get('message')}")
            document = document.get("entries")
        if not isinstance(document, list):
            raise UsageError(f"{self._name} has no keys: write lines like {EXAMPLE}")
        for number, entry in enumerate(document, start=1):
            self.place = f"entry {number}"
            yield self._item(entry)

    def _item(self, document: object) -> Item:
        try:
            return _item(document)
        except UsageError as error:
            is_text = not isinstance(error.__cause__, UnicodeEncodeError)
            other = "it is not in UTF-8: save the file with that encoding"
            raise self.mistake(str(error) if is_text else other) from error

    def mistake(self, reason: str) -> UsageError:
        """Return the error for the key that was read last."""
        return UsageError(f"{self._name}, {self.place}: {reason}")


EXAMPLE = '{"key": "room/attic", "value": "21.5"}'


def _parsed(line: str | bytes) -> object:
    """Return the JSON in a line, or None if there is none."""
    try:
        return json.loads(line)
    except (ValueError, RecursionError):
        return None


def _whole(number: object) -> int:
    if type(number) is not int or number < 0:
        raise ValueError(f"{number!r} is no whole number from 0 on")
    return number


def _item(document: object) -> Item:
    """Return the key that a JSON object describes. Raises UsageError."""
    if not isinstance(document, dict):
        raise UsageError(f"it must be like {EXAMPLE}")
    given = {name: value for name, value in document.items() if value is not None}
    check_fields(given, "key", "key_base64", "value", "value_base64", "revision", "stale")
    for name in ("key", "value"):
        if not isinstance(given.get(name, given.get(f"{name}_base64")), str):
            raise UsageError(f"it needs {name} as text, or {name}_base64")
    key = parse_data(given, "key")
    if not key:
        raise UsageError("the key is empty")
    revision = given.get("revision", 0)
    return Item(
        key=key, value=parse_data(given, "value"), revision=revision if type(revision) is int else 0
    )
