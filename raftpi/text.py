"""Keys and values as text. The cluster stores bytes; programs may give and read UTF-8 and JSON."""

import json
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, Generic, TypeVar

from raftpi.errors import DecodeError, UsageError

# `str`, or `str | None` where a key may be deleted.
ValueText = TypeVar("ValueText", bound=str | None)
Text = str | bytes

# Programs make operations and conditions with `str` or `bytes`, but their fields are `bytes`. So
# they have constructors of their own, which raise UsageError for other types. A frozen class can
# only set its fields with this function.
set_field = object.__setattr__


def whole_number(number: int, what: str) -> int:
    """Return the argument `what`. Raises UsageError if it is no `int`."""
    if isinstance(number, int) and not isinstance(number, bool):
        return number
    raise UsageError(f"the {what} must be a whole number, not {type(number).__name__}")


def to_bytes(value: object, what: str) -> bytes:
    """Return a text as UTF-8, and bytes unchanged. Raises UsageError for other types."""
    if type(value) is bytes:
        return value
    if isinstance(value, str):
        try:
            return value.encode()
        except UnicodeEncodeError as error:
            raise UsageError(f"the {what} cannot be encoded as UTF-8: {error}") from error
    if isinstance(value, bytes | bytearray | memoryview):
        return bytes(value)
    advice = "; raftpi.client.to_json() converts it" if isinstance(value, dict) else ""
    raise UsageError(f"the {what} must be str or bytes, not {type(value).__name__}{advice}")


def to_json(value: object, **options: Any) -> bytes:
    """Return `value` as compact JSON in UTF-8, which `json()` of an entry reads.

    `options` are those of `json.dumps`. Raises UsageError for what JSON cannot express. That
    includes NaN and infinity, which programs in other languages could not read.
    """
    usual: dict[str, Any] = {"allow_nan": False, "ensure_ascii": False, "separators": (",", ":")}
    try:
        return json.dumps(value, **(usual | options)).encode()
    except (TypeError, ValueError, RecursionError) as error:
        raise UsageError(f"the value cannot be written as JSON: {error}") from error


class WithValue(Generic[ValueText]):
    """Adds `text` and `json()` to a class that has a `value`."""

    __slots__ = ()

    if TYPE_CHECKING:

        @property
        def value(self) -> bytes | None: ...

    @property
    def text(self) -> ValueText:
        """The value as text. Raises DecodeError if it is not UTF-8."""
        try:
            return None if self.value is None else self.value.decode()  # type: ignore[return-value]
        except UnicodeDecodeError as error:
            raise DecodeError(f"the value of {self._owner()} is not UTF-8: {error}") from error

    def json(self, **options: Any) -> Any:
        """Return the value parsed as JSON. Raises DecodeError.

        `options` are those of `json.loads`.
        """
        try:
            return None if self.value is None else json.loads(self.value, **options)
        except (ValueError, RecursionError) as error:
            raise DecodeError(f"the value of {self._owner()} is not JSON: {error}") from error

    def _owner(self) -> str:
        """Return what has the value, for messages: `the key 'mode'`. Each subclass says it."""
        raise NotImplementedError


class WithKey(WithValue[ValueText]):
    """Adds `key_text`, `text` and `json()` to a class that has a `key` and a `value`."""

    __slots__ = ()
    key: bytes

    @property
    def key_text(self) -> str:
        """The key as text. Raises DecodeError if it is not UTF-8."""
        return _decoded(self.key, "the key")

    def _owner(self) -> str:
        return f"the key {_shown(self.key)}"


class WithLockName:
    """Adds `name_text` to a class that has the `name` of a lock."""

    __slots__ = ()
    name: bytes

    @property
    def name_text(self) -> str:
        """The name of the lock as text. Raises DecodeError if it is not UTF-8."""
        return _decoded(self.name, "the name of the lock")

    def _owner(self) -> str:
        return f"the lock {_shown(self.name)}"


def _decoded(name: bytes, what: str) -> str:
    try:
        return name.decode()
    except UnicodeDecodeError as error:
        raise DecodeError(f"{what} {name!r} is not UTF-8") from error


def _shown(name: bytes) -> str:
    """Return a name as a Python literal: `str` if it is UTF-8, otherwise `bytes`."""
    try:
        return repr(name.decode())
    except UnicodeDecodeError:
        return repr(name)


def named_keys(keys: Sequence[bytes], most_count: int = 10) -> str:
    """Return the first keys in quotes and on one line, for a message, and how many follow."""
    names = ", ".join(map(_shown, keys[:most_count]))
    return f"{names} and {len(keys) - most_count} more" if len(keys) > most_count else names


def common_prefix(keys: Sequence[bytes]) -> bytes:
    """Return the longest prefix that all keys have. It is empty if there are no keys."""
    # Every other key is sorted between these two, so it has what they share.
    first = min(keys, default=b"")
    last = max(keys, default=b"")
    for at, byte in enumerate(first):
        if byte != last[at]:
            return first[:at]
    return first
