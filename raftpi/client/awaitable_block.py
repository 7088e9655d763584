"""A coroutine that can also stand in `async with`, without `await`."""

from collections.abc import Coroutine, Generator
from contextlib import AbstractAsyncContextManager
from types import CoroutineType, TracebackType
from typing import TYPE_CHECKING, Any, TypeVar

T = TypeVar("T", bound=AbstractAsyncContextManager[Any])


class AwaitableBlock(Coroutine[Any, Any, T]):
    """Wraps a coroutine that returns a context manager: `async with x` is `async with await x`.

    In all else it is that coroutine: it can become a task, and warns if it is never awaited.
    """

    def __init__(self, coroutine: Coroutine[Any, Any, T]) -> None:
        self._coroutine = coroutine

    async def __aenter__(self) -> T:
        self._entered = await self._coroutine
        await self._entered.__aenter__()
        return self._entered

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        await self._entered.__aexit__(kind, error, trace)

    def __await__(self) -> Generator[Any, None, T]:
        return self._coroutine.__await__()

    def send(self, value: Any) -> Any:
        """Continue the coroutine. Tasks call this."""
        return self._coroutine.send(value)

    def throw(self, *error: Any) -> Any:
        """Raise an exception in the coroutine. Tasks call this."""
        return self._coroutine.throw(*error)

    def close(self) -> None:
        """Give up the coroutine."""
        self._coroutine.close()

    if not TYPE_CHECKING:

        @property
        def __class__(self):
            # Programs decide with `inspect.iscoroutine` whether to await a result.
            return CoroutineType

        def __getattr__(self, name):
            # Debuggers and the `repr` of a task read `cr_frame`, `__qualname__` and the like.
            return getattr(object.__getattribute__(self, "_coroutine"), name)
