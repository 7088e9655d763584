"""Reads the entries of a JSON list or object one by one, if it is too large to be parsed whole.

The limits of `json_input.py` apply to each entry. The module `json` still parses all but the
brackets, commas and colons around the entries.
"""

import json
from collections.abc import Iterable, Iterator
from typing import Any

from raftpi.errors import UsageError
from raftpi.formats.json_input import (
    NOT_SPACE,
    NotJson,
    TooLong,
    ValueLimit,
    check_part_count,
    checked_size_bytes,
    is_readable,
    parse_document,
    part_limit_count,
)

# If a text ends within a word such as `false` or `\u00e4`, `json` names the start of that word.
_WORD_LENGTH = 16
# So much is read at most before a long entry is parsed again, and its size is checked.
_STEP_LENGTH = 2 * 1024 * 1024


class JsonStream:
    """A position in a text. All methods raise UsageError, which names the line."""

    def __init__(
        self,
        pieces: Iterable[str],
        name: str,
        decoder: json.JSONDecoder,
        value_limit_bytes: ValueLimit,
    ) -> None:
        """`name` is that of the file, for messages."""
        self._pieces, self._name, self._decoder = iter(pieces), name, decoder
        self._value_limit_bytes = value_limit_bytes
        self._text, self._at = "", 0
        self.line = 1

    def peek(self) -> str:
        """Skip white space, and return the next character, or nothing at the end."""
        while not (found := NOT_SPACE.search(self._text, self._at)):
            self._move_to(len(self._text))
            if not self._read_on():
                return ""
        self._move_to(found.start())
        return found.group()

    def entries(self) -> Iterator[Any]:
        """Yield the entries of the list that follows."""
        return (self.value() for _ in self._members("[", "]"))

    def names(self) -> Iterator[str]:
        """Yield the field names of the object that follows. The caller reads each value."""
        for _ in self._members("{", "}"):
            if self.peek() != '"':
                raise self._no_json("Expecting property name enclosed in double quotes")
            name = self.value()
            self._take(":")
            yield name

    def value(self) -> Any:
        """Return the value that follows."""
        self.peek()
        try:
            parsed = None
            while parsed is None:
                parsed = self._parse()
        except ValueError as error:
            raise self.mistake(str(error)) from error
        except TooLong as error:
            raise self.mistake(f"an entry has more than {error}") from error
        value, end = parsed
        if not is_readable(self._text, self._at, end):
            raise self.mistake("it is not in UTF-8: save it with that encoding")
        self._move_to(end)
        return value

    def mistake(self, reason: str) -> UsageError:
        """Return the error for this position."""
        return UsageError(f"{self._name}, line {self.line}: {reason}")

    def _parse(self) -> tuple[Any, int] | None:
        """Return the value and its end, or None if it may go on in the text that is read now."""
        try:
            value, end = parse_document(self._text, self._at, self._decoder)
        except json.JSONDecodeError as error:
            may_be_cut = self._is_near_end(error.pos) or error.msg.startswith("Unterminated")
            if may_be_cut and self._read_on():
                return None
            self._move_to(error.pos)
            raise self._no_json(error.msg.removesuffix(" at")) from error
        return None if self._is_near_end(end) and self._read_on() else (value, end)

    def _is_near_end(self, position: int) -> bool:
        return position > len(self._text) - _WORD_LENGTH

    def _read_on(self) -> bool:
        """Read more text behind the position. Return False at the end. Raises TooLong."""
        held = [self._text[self._at :]]
        checked_size_bytes(0, held[0], self._value_limit_bytes)
        wanted_length = min(len(held[0]), _STEP_LENGTH)
        for piece in self._pieces:
            held.append(piece)
            wanted_length -= len(piece)
            if wanted_length < 0:
                break
        if len(held) == 1:
            return False
        self._text, self._at = "".join(held), 0
        check_part_count(self._text, part_limit_count(self._decoder))
        return True

    def _members(self, opening: str, closing: str) -> Iterator[None]:
        """Yield before each member between these brackets."""
        self._take(opening)
        if self.peek() == closing:
            self._take(closing)
            return
        yield
        while self._take(f",{closing}") == ",":
            yield

    def _take(self, characters: str) -> str:
        found = self.peek()
        if not found or found not in characters:
            raise self._no_json("Expecting " + " or ".join(map(repr, characters)))
        self._at += 1
        return found

    def _move_to(self, position: int) -> None:
        self.line += self._text.count("\n", self._at, position)
        self._at = position

    def _no_json(self, reason: str) -> NotJson:
        return NotJson(f"{self._name}, line {self.line}: no JSON: {reason}")
