"""Keys, names and values as text and as JSON."""

import dataclasses
import pickle
from decimal import Decimal

import pytest

from raftpi.client import (
    AsyncClient,
    Delete,
    DeletePrefix,
    Entry,
    KeyChange,
    Leader,
    LockIsHeld,
    LockState,
    Put,
    RevisionIs,
    ValueIs,
)
from raftpi.command import CompareAndSwap, Item
from raftpi.errors import DecodeError, RaftpiError, UsageError
from raftpi.text import common_prefix

KEY = "küche".encode()
# What has a value, and how an error names it.
OWNERS = [
    (Entry(key=KEY, value=b"", revision=7), "the key 'küche'"),
    (Item(key=KEY, value=b"", revision=7), "the key 'küche'"),
    (KeyChange(key=KEY, value=b"", revision=7), "the key 'küche'"),
    (LockState(name=KEY, revision=7), "the lock 'küche'"),
    (Leader(value=b"", token=7), "the leader with the token 7"),
]
each_owner = pytest.mark.parametrize(("owner", "named"), OWNERS)


@each_owner
def test_a_value_is_read_as_text_and_as_json(owner, named) -> None:
    assert owner.text == ""
    owner = dataclasses.replace(owner, value='{"°C": 21.5}'.encode())
    assert owner.text == '{"°C": 21.5}'
    assert owner.json() == {"°C": 21.5}
    assert type(owner.json(parse_float=Decimal)["°C"]) is Decimal


@each_owner
def test_an_error_names_whose_value_it_is(owner, named) -> None:
    with pytest.raises(DecodeError, match=f"^the value of {named} is not UTF-8") as raised:
        _ = dataclasses.replace(owner, value=b"\xff").text
    assert isinstance(raised.value, RaftpiError)
    assert isinstance(raised.value, ValueError)
    for value in (b"", b"on", b'"\xff"', b"[" * 1_000_000):
        with pytest.raises(DecodeError, match=f"^the value of {named} is not JSON"):
            dataclasses.replace(owner, value=value).json()


@each_owner
def test_the_accessors_are_no_fields(owner, named) -> None:
    assert not {"text", "json", "key_text", "name_text"} & dataclasses.asdict(owner).keys()
    assert not hasattr(owner, "__dict__")
    assert {pickle.loads(pickle.dumps(owner))} == {owner}


def test_a_deleted_key_has_no_text_and_no_json() -> None:
    change = KeyChange(key=KEY, value=None, revision=7)
    assert (change.key_text, change.text, change.json()) == ("küche", None, None)


@pytest.mark.parametrize("kind", [Entry, Item, KeyChange])
def test_a_key_is_read_as_text(kind) -> None:
    assert kind(key=KEY, value=b"\xff", revision=7).key_text == "küche"
    odd = kind(key=b"a\xff", value=b"on", revision=7)
    assert odd.text == "on"
    with pytest.raises(DecodeError, match=r"^the key b'a\\xff' is not UTF-8"):
        _ = odd.key_text
    with pytest.raises(DecodeError, match=r"^the value of the key b'a\\xff' is not JSON"):
        odd.json()


def test_the_name_of_a_lock_is_read_as_text() -> None:
    assert LockState(name=KEY, revision=7).name_text == "küche"
    assert AsyncClient("127.0.0.1:1").lock(KEY).name_text == "küche"
    with pytest.raises(DecodeError, match=r"^the name of the lock b'\\xff' is not UTF-8"):
        _ = LockState(name=b"\xff", revision=7).name_text


PARTS = [
    (Put, {"key": KEY, "value": b"on"}),
    (Delete, {"key": KEY}),
    (DeletePrefix, {"prefix": KEY}),
    (CompareAndSwap, {"key": KEY, "expected": b"off", "value": b"on"}),
    (CompareAndSwap, {"key": KEY, "expected": None, "value": b"on"}),
    (ValueIs, {"key": KEY, "value": b""}),
    (ValueIs, {"key": KEY, "value": None}),
    (RevisionIs, {"key": KEY, "revision": 0}),
    (LockIsHeld, {"name": KEY, "token": 7}),
]


@pytest.mark.parametrize(("kind", "fields"), PARTS)
@pytest.mark.parametrize("convert", [bytes.decode, bytes, bytearray, memoryview])
def test_operations_and_conditions_take_text_by_position(kind, fields, convert) -> None:
    part = kind(*(convert(one) if type(one) is bytes else one for one in fields.values()))
    assert {part, pickle.loads(pickle.dumps(part)), dataclasses.replace(part)} == {kind(**fields)}
    assert fields.items() <= dataclasses.asdict(part).items()
    assert kind.__match_args__ == tuple(fields)
    with pytest.raises(dataclasses.FrozenInstanceError):
        setattr(part, next(iter(fields)), b"")


@pytest.mark.parametrize(("kind", "fields"), PARTS)
@pytest.mark.parametrize("wrong", [21.5, True, [b"a"], "\ud800"])
def test_a_wrong_type_is_refused_at_once(kind, fields, wrong) -> None:
    for field in dataclasses.fields(kind):
        with pytest.raises(UsageError, match=r"must be (str or bytes|a whole number), not|UTF-8"):
            kind(**fields | {field.name: wrong})


def test_a_dict_is_refused_with_the_function_that_converts_it():
    with pytest.raises(UsageError, match=r"not dict; raftpi.client.to_json\(\) converts it"):
        Put("room", {"heating": 21})


def test_an_operation_is_matched_and_replaced() -> None:
    match dataclasses.replace(Put("a", "b", revision=3), value="c"):
        case Put(b"a", value=value, revision=3):
            assert value == b"c"
        case other:
            pytest.fail(repr(other))


@pytest.mark.parametrize(
    ("keys", "prefix"),
    [
        ([], b""),
        ([b"room/a"], b"room/a"),
        ([b"room/b", b"room", b"room/a"], b"room"),
        ([b"room/a", b"roof\xff", b"room/a"], b"roo"),
        ([b"a", b""], b""),
    ],
)
def test_the_common_prefix_of_keys(keys, prefix) -> None:
    assert common_prefix(keys) == prefix
