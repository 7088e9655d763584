"""Read keys, values and the names of locks as text or JSON."""

import json
from typing import TYPE_CHECKING, Any, Generic, TypeVar

from raftpi.errors import DecodeError

# `str`, or `str | None` where a key may be deleted.
ValueText = TypeVar("ValueText", bound=str | None)


class WithValue(Generic[ValueText]):
    """Adds `text` and `json()` to a class that has a `value`."""

    __slots__ = ()

    if TYPE_CHECKING:

        @property
        def value(self) -> bytes | None: ...

    @property
    def text(self) -> ValueText:
        """The value as text, or None if the key was deleted. Raises DecodeError unless UTF-8."""
        try:
            return None if self.value is None else self.value.decode()  # type: ignore[return-value]
        except UnicodeDecodeError as error:
            raise DecodeError(f"the value of {self._owner()} is not UTF-8: {error}") from error

    def json(self, **options: Any) -> Any:
        """Return the value parsed as JSON, or None if the key was deleted. Raises DecodeError.

        `options` are those of `json.loads`.
        """
        try:
            return None if self.value is None else json.loads(self.value, **options)
        except (ValueError, RecursionError) as error:
            raise DecodeError(f"the value of {self._owner()} is not JSON: {error}") from error

    def _owner(self) -> str:
        """Return what has the value, for messages: `the key 'mode'`."""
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
