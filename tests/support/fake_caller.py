"""Answers the reads of `client/core/` from the keys of a `FakeClient`, in place of its pool."""

from types import SimpleNamespace

from raftpi.command import pack_found, pack_rows, unpack_query
from raftpi.coordination import KeyChange, StatePage, pack_watched
from raftpi.transport.client_protocol import StateRequest


class FakeCaller:
    epoch = None

    def __init__(self, client):
        self._client = client

    def run(self, call):
        try:
            next(call(self))
        except StopIteration as end:
            return end.value
        raise AssertionError("the call waits")

    def now_us(self):
        return 0

    def ask_leader(self, call, *_):
        yield from ()
        self._client._fail()
        return SimpleNamespace(body=self._answer(call.request(1)), index=self._client.index), None

    def _answer(self, request):
        items = self._client.items
        if isinstance(request, StateRequest):
            keys = tuple(
                KeyChange(key=key, value=item.value, revision=item.revision)
                for key, item in sorted(items.items())
                if key.startswith(request.prefix)
            )
            return pack_watched(StatePage(revision=self._client.index, keys=keys))
        item = items.get(unpack_query(request.query).key)
        return (
            pack_rows([], False)
            if item is None
            else pack_found(item.key, item.value, item.revision)
        )
