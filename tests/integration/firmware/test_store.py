"""The store against a model that never forgets a client."""

import random
import subprocess
from dataclasses import replace

import pytest

from firmware.device import protocol
from firmware.device.protocol import CREATE, DELETE, PUT, SWAP, Command, Item, Result
from firmware.device.store import MAX_CLIENTS, MAX_KEYS, Store


class Model:
    def __init__(self):
        self.items = {}
        self.results = {}
        self.sequences = {}

    def apply(self, index, command):
        name = (command.client, command.sequence)
        assert name not in self.results, "applied twice"
        assert command.sequence > self.sequences.get(command.client, 0), "applied after a later one"
        self.sequences[command.client] = command.sequence
        old = self.items.get(command.key)
        code, revision = protocol.OK, index
        if old is None and command.operation in (DELETE, SWAP):
            code, revision = protocol.MISSING, 0
        elif old is None and len(self.items) == MAX_KEYS:
            code, revision = protocol.FULL, 0
        elif old and not {CREATE: False, SWAP: old.value == command.expected}.get(
            command.operation, True
        ):
            code, revision = protocol.DIFFERENT, old.revision
        elif command.operation == DELETE:
            del self.items[command.key]
        else:
            self.items[command.key] = Item(key=command.key, value=command.value, revision=index)
        self.results[name] = Result(code=code, index=index, revision=revision)
        return self.results[name]


def random_commands(seed, count):
    """Yield the commands of the indexes from 1 on: new ones, delayed ones, repeats and replays."""
    rng = random.Random(seed)
    keys = [bytes([n % 7]) * (n // 7 + 1) for n in range(69)] + [b"\xff" * 32]
    values = [b"", b"\0", b"on", b"\xff" * 64]
    made = []
    for index in range(1, count + 1):
        made.append(
            Command(
                operation=rng.choice([PUT, PUT, PUT, CREATE, CREATE, SWAP, DELETE]),
                key=rng.choice(keys),
                value=rng.choice(values),
                expected=rng.choice(values),
                client=rng.randrange(1, 2 * MAX_CLIENTS).to_bytes(8),
                sequence=index,
                after=max(0, index - 1 - rng.choice([0, 0, 0, 5, 80])),
            )
        )
        yield rng.choice(made[-rng.choice([1, 1, 1, 1, 1, 10, 200]) :])


def listed(store, prefix=b""):
    items, command = [], Command(operation=protocol.LIST, key=prefix)
    while page := store.read(0, command).data:
        assert len(page) <= protocol.MAX_DATA_BYTES
        while page:
            items.append(protocol.decode_item(page, 0))
            page = page[len(protocol.encode_item(items[-1])) :]
        command = replace(command, value=items[-1].key)
    return items


def write(store, index, operation, key, **fields):
    command = Command(
        operation=operation, key=key, client=index.to_bytes(8), sequence=1, after=index - 1
    )
    return store.apply(index, replace(command, **fields))


@pytest.mark.parametrize(
    "seed", [0, *(pytest.param(n, marks=pytest.mark.soak) for n in range(1, 9))]
)
def test_random_writes_with_repeats_and_replays_agree_with_the_model(seed):
    store, model, codes = Store(), Model(), set()
    for index, command in enumerate(random_commands(seed, 1200), 1):
        before = bytes(store.image)
        looked = store.look(command)
        assert store.image == before
        result = store.apply(index, command)
        codes.add(result.code)
        earlier = model.results.get((command.client, command.sequence))
        if looked is None:
            assert result == model.apply(index, command)
        else:
            assert (result, store.image) == (looked, before)
            if result.code == protocol.TOO_OLD:
                assert sum(one.index > command.after for one in model.results.values()) > 32
                if earlier and earlier.code == protocol.OK:
                    assert result.revision > command.after, "the client would write it again"
            elif result.code == protocol.SUPERSEDED:
                assert command.sequence < model.sequences[command.client]
            else:
                assert result == earlier
        assert store.get(command.key) == model.items.get(command.key)
        if index % 50 == 0:
            image, store = bytes(store.image), Store()
            store.image[:] = image
            assert listed(store) == [model.items[key] for key in sorted(model.items)]
            assert store.key_count() == len(model.items)
    assert codes == set(range(protocol.TOO_OLD + 1))


def test_a_full_store_refuses_only_new_keys():
    store = Store()
    for index in range(1, MAX_KEYS + 1):
        write(store, index, PUT, b"%32d" % index, value=bytes(64))
    assert len(listed(store)) == MAX_KEYS
    assert write(store, 50, PUT, b"new") == Result(code=protocol.FULL, index=50)
    assert write(store, 51, PUT, b"%32d" % 1).code == protocol.OK
    assert write(store, 52, DELETE, b"%32d" % 2).code == protocol.OK
    assert write(store, 53, PUT, b"new", client=(50).to_bytes(8)).code == protocol.FULL
    assert write(store, 54, PUT, b"new").code == protocol.OK


def test_a_forgotten_deletion_is_not_applied_again_and_counts_as_a_change():
    store = Store()
    write(store, 1, PUT, b"other")
    write(store, 2, PUT, b"k")
    deletion = Command(operation=DELETE, key=b"k", client=b"deleting", sequence=1, after=2)
    done = store.apply(3, deletion)
    for index in range(4, 4 + MAX_CLIENTS):
        assert store.look(deletion) == done
        write(store, index, CREATE, b"other")
    assert store.look(deletion) == Result(code=protocol.TOO_OLD, index=3, revision=3)
    assert store.look(replace(deletion, after=3)) is None


def test_an_empty_value_is_not_a_missing_key():
    store, get = Store(), Command(operation=protocol.GET, key=b"k")
    assert store.read(0, get) == Result(code=protocol.MISSING)
    assert write(store, 1, SWAP, b"k") == Result(code=protocol.MISSING, index=1, revision=0)
    assert write(store, 2, CREATE, b"k") == Result(code=protocol.OK, index=2, revision=2)
    assert write(store, 3, CREATE, b"k") == Result(code=protocol.DIFFERENT, index=3, revision=2)
    assert store.read(3, get) == Result(code=protocol.OK, index=3, revision=2, data=b"")


def test_a_list_has_only_the_keys_with_the_prefix():
    store = Store()
    for index, key in enumerate([b"room/b", b"roof", b"room/", b"s", b"room/a"], 1):
        write(store, index, PUT, key)
    assert [item.key for item in listed(store, b"room/")] == [b"room/", b"room/a", b"room/b"]


ON_MICROPYTHON = """
import sys
from firmware.device import protocol
from firmware.device.store import Store
signer, store = protocol.Signer(b"key"), Store()
for index, line in enumerate(sys.stdin):
    request = protocol.decode_request(signer, bytes.fromhex(line.strip()))
    serve = store.apply if request.command.operation >= protocol.PUT else store.read
    result = serve((1 << 40) + index, request.command)
    reply = protocol.Reply(tag=request.tag, nonce=request.nonce, member=1, leader=2, result=result)
    print(protocol.encode_reply(signer, reply).hex())
    if index % 100 == 0:
        image, store = bytes(store.image), Store()
        store.image[:] = image
print(store.key_count(), store.image.hex())
"""


@pytest.mark.slow
def test_micropython_gives_the_same_replies_and_image(micropython, built):
    commands = [replace(one, after=one.after + (1 << 40)) for one in random_commands(0, 400)]
    commands += [Command(operation=protocol.LIST), replace(commands[-1], operation=protocol.GET)]
    requests = [protocol.Request(tag=b"t" * 8, nonce=b"n" * 8, command=one) for one in commands]
    signer, store, expected = protocol.Signer(b"key"), Store(), []
    for index, one in enumerate(commands, 1 << 40):
        result = (store.apply if one.operation >= PUT else store.read)(index, one)
        reply = protocol.Reply(tag=b"t" * 8, nonce=b"n" * 8, member=1, leader=2, result=result)
        expected.append(protocol.encode_reply(signer, reply).hex())
    printed = subprocess.check_output(
        [micropython, "-c", ON_MICROPYTHON],
        input="".join(protocol.encode_request(signer, one).hex() + "\n" for one in requests),
        cwd=built / "lib",
        text=True,
    )
    assert printed.splitlines() == [*expected, f"{store.key_count()} {store.image.hex()}"]
