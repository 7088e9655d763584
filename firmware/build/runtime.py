"""What lowered modules use in place of dataclasses, enum and collections.deque.

This file runs on the device, as the module `firmware.runtime`.
"""

from typing import Any, ClassVar, Self


class Data:
    """The base of a lowered dataclass."""

    _fields: ClassVar[tuple[str, ...]]

    def __eq__(self, other: object) -> bool:
        if self is other:
            return True
        if type(self) is not type(other):
            return False
        for name in self._fields:  # noqa: SIM110 (a generator would need the heap)
            if getattr(self, name) != getattr(other, name):
                return False
        return True

    def __hash__(self) -> int:
        return hash(tuple([getattr(self, name) for name in self._fields]))

    def __repr__(self) -> str:
        values = [f"{name}={getattr(self, name)!r}" for name in self._fields]
        return f"{type(self).__name__}({', '.join(values)})"


def replace(original: Data, **changes: object) -> Data:
    for name in original._fields:
        if name not in changes:
            changes[name] = getattr(original, name)
    return type(original)(**changes)


class Enum:
    """The base of a lowered enum. Members are instances, for Raft.step looks at their type."""

    _members: ClassVar[list[Any]]
    name: str
    value: object

    def __new__(cls, value: object) -> Self:
        """Return the member with this value. Raises ValueError if there is none."""
        member: Self
        for member in cls._members:
            if member is value or member.value == value:
                return member
        raise ValueError(f"{value!r} is not a valid {cls.__name__}")

    def __str__(self) -> str:
        return f"{type(self).__name__}.{self.name}"

    def __repr__(self) -> str:
        return f"<{self}: {self.value!r}>"


def make_members(enum: type[Enum], names: tuple[str, ...]) -> None:
    """Replace the values of these attributes by members."""
    enum._members = []
    for name in names:
        member = object.__new__(enum)
        member.name = name
        member.value = getattr(enum, name)
        setattr(enum, name, member)
        enum._members.append(member)


class deque(list):  # type: ignore[type-arg]  # noqa: N801
    """A queue without a limit. MicroPython's own needs one, and has no `clear`."""

    def popleft(self) -> object:
        return self.pop(0)
