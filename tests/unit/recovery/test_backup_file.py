"""Backup files: what is written is read again, and damage is found before anything is used."""

import errno
import gzip
import io
import json
import zlib
from collections.abc import Callable
from dataclasses import replace
from hashlib import sha256

import pytest

from raftpi.command import Item
from raftpi.errors import NewerVersion, RaftpiError, Refused, UsageError
from raftpi.formats.json_entries import entry_document
from raftpi.kv.first_state import ExpiringItem
from raftpi.recovery.backup_file import BackupHeader, KeyFile, compressed, entry_line, write_backup
from raftpi.recovery.key_documents import ImportOptions

HEADER = BackupHeader(
    cluster_id=0xF0,
    revision=57,
    term=3,
    level=2,
    longest_ttl_ms=15_000,
    made="2026-12-22T10:24:00Z",
)
OBJECT = ImportOptions(is_object=True)
ITEMS = [
    Item(key=b"a", value=b"", revision=7),
    Item(key=b"b\n", value="ä\u2028\r\n".encode(), revision=57),
    Item(key=b"\xff", value=b"\x00\xfe", revision=9),
]


def backup_of(items: list[Item], header: BackupHeader = HEADER) -> bytes:
    file = io.BytesIO()
    assert write_backup(file, header, items) == len(items)
    return file.getvalue()


def opened(data: bytes) -> KeyFile:
    return KeyFile(io.BytesIO(data), "FILE")


def test_a_backup_is_read_as_it_was_written() -> None:
    for items in (ITEMS, []):
        data = backup_of(items)
        packed = io.BytesIO()
        with compressed(packed) as file:
            write_backup(file, HEADER, items)
        assert gzip.decompress(packed.getvalue()) == data
        for file_data in (data, packed.getvalue()):
            found = opened(file_data)
            assert (found.header, found.count, found.may_have_ttls) == (HEADER, len(items), False)
            assert list(found.items()) == list(found.items()) == items


def test_the_format_is_the_one_in_the_documentation() -> None:
    header, *keys, end = backup_of(ITEMS).splitlines(keepends=True)
    assert json.loads(header) == {
        "format": "raftpi backup",
        "version": 2,
        "cluster_id": "00000000000000f0",
        "revision": 57,
        "term": 3,
        "level": 2,
        "longest_ttl_ms": 15_000,
        "made": "2026-12-22T10:24:00Z",
        "is_clock_synchronised": False,
    }
    assert keys == [entry_line(item) for item in ITEMS]
    assert json.loads(keys[2]) == {
        "key": None,
        "key_base64": "/w==",
        "value": None,
        "value_base64": "AP4=",
        "revision": 9,
    }
    assert json.loads(end)["keys"] == 3


def test_every_damaged_byte_and_every_shortened_file_is_refused() -> None:
    data = backup_of(ITEMS)
    packed = gzip.compress(data)
    for good in (data, packed):
        for at in range(len(good)):
            for bad in (good[:at] + bytes([good[at] ^ 1]) + good[at + 1 :], good[:at]):
                try:
                    found = opened(bad)
                except RaftpiError:
                    continue
                # Without its first line it is no backup. The last line break means nothing, nor do
                # some bytes of a gzip file.
                assert found.header is None or list(found.items()) == ITEMS


@pytest.mark.parametrize(
    ("change", "kind", "cause"),
    [
        (lambda data: data.replace(b'"version": 2', b'"version": 3'), NewerVersion, "newer"),
        (lambda data: data[: data.rindex(b"{")], Refused, "last line is missing, after 3 keys"),
        (lambda data: data[:-9], Refused, "damaged: line 5: no JSON: Unterminated string"),
        (
            lambda data: data + entry_line(ITEMS[0]),
            Refused,
            "more follows after its last line, in line 6",
        ),
        (lambda data: data.replace(b": 7}", b": 8}"), Refused, "checksum"),
        (lambda data: data.replace(b"57", b'"x"', 1), Refused, "first line is wrong"),
        (lambda data: gzip.compress(data)[:-20], Refused, "damaged"),
    ],
)
def test_the_cause_is_named(
    change: Callable[[bytes], bytes], kind: type[RaftpiError], cause: str
) -> None:
    with pytest.raises(kind, match=cause):
        opened(change(backup_of(ITEMS)))


LINES = '{"key": "a", "value": "1"}\r\n\r\n{"key": "ä", "value": null, "value_base64": "AP4="}'
SAVED = [
    Item(key=b"a", value=b"1", revision=0),
    Item(key="ä".encode(), value=b"\x00\xfe", revision=0),
]


@pytest.mark.parametrize(
    "data",
    [
        LINES.encode(),
        LINES.encode("utf-8-sig"),
        LINES.replace("ä", "\\u00e4").encode("utf-16"),  # what `>` writes in PowerShell
        gzip.compress(LINES.encode()),
        b"\n\n" + LINES.encode() + b"\n",
        ("[" + LINES.replace("}\r\n\r\n", ', "revision": 0},') + "]").encode(),
        json.dumps(
            {"entries": [json.loads(line) for line in LINES.splitlines() if line]}, indent=2
        ).encode(),
    ],
    ids=["lines", "byte order mark", "UTF-16", "gzip", "empty lines", "array", "list --json"],
)
def test_what_people_save_is_read(data: bytes) -> None:
    found = opened(data)
    assert found.header is None
    assert list(found.items()) == list(found.items()) == SAVED


@pytest.mark.parametrize("between", [b"\nraftpi: hi\r", b"\n\rraftpi: hi\r\n"])
def test_a_carriage_return_ends_a_message(between: bytes) -> None:
    file = opened(b'{"key": "a", "value": "1"}' + between + b'{"key": "b", "value": "2"}\n')
    assert [item.key for item in file.items()] == [b"a", b"b"]


def test_an_empty_file_has_no_keys() -> None:
    assert list(opened(b"").items()) == list(opened(b"\n").items()) == []


@pytest.mark.parametrize(
    ("data", "cause"),
    [
        (b'{"key": "a", "value": "1"}\n\n{"key": "b"}\n', "FILE, line 3: it needs value as text"),
        (b'{"key": "a", "value": 1}', "line 1: it needs value as text"),
        (b'{"key": "a", "value": "1"}\n{"key": "b", "value"', "line 2: no JSON: .*, at character"),
        (b'{"key": "", "value": "1"}', "line 1: the key is empty"),
        (b'{"key": "a", "value": "1", "ttl": 5}', "line 1: 'ttl' does not belong here"),
        (b'{"key": "a", "value": "1", "left_ms": "5"}', "must be whole numbers"),
        (b'{"key": "a", "value": "1", "lease": 5}', "'lease' does not belong here"),
        (b'{"key": "a", "value": "1", "lease": 5, "left_ms": 0}', "out of range"),
        (b'{"key": "a", "value_base64": "???"}', "line 1: value: "),
        (b'{"key": "a\xff", "value": "1"}', "line 1: it is not in UTF-8"),
        (b'[{"key": "a", "value_base64": ""}, 5]', "entry 2: it must be like"),
        (b'{"entries": [], "error": "unknown", "message": "no answer"}', "not complete: no answer"),
        (b'{"key": "a", "value": "1", "value": "2"}', "line 1: the field 'value' is given twice"),
        (b'{"entries": [],\n"entries": []}', "line 1 or below: the field 'entries' is given twice"),
        (b'[\n{"key": "a", "value": "1", "value": "2"}]', "given twice, for the key 'a'"),
        (b'{"key": "a", "value": "1"}\n' + b"[" * 500 + b"]" * 500, "line 2: .* 100 levels"),
        (b'{"room/attic": "21.5"}', "use `raftpi import --object`"),
        (
            b'[{"LockIndex":0,"Key":"f/x","Flags":0,"Value":"ODA4MA=="}]',
            "entry 1: .* Consul: make the file with `consul kv export`$",
        ),
        (b'{"kvs": [{"key": "YQ==", "mod_revision": 4}]}', "without --keys-only"),
        ('{"key": "k├╝che", "value": ""}'.encode("utf-16"), "line 1: it is not in UTF-8: save"),
    ],
)
def test_a_mistake_is_named_with_its_place(data: bytes, cause: str) -> None:
    found = opened(data)
    with pytest.raises(UsageError, match=cause):
        list(found.items())


@pytest.mark.parametrize(
    "text", ["MODE=day", "key,value\na,1", '"a","1"', "5;6", "/room/attic\n21.5", "[room]\na = 1"]
)
@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
def test_a_file_that_is_no_json_gets_an_accepted_form(text: str, encoding: str) -> None:
    data = text.encode(encoding)
    with pytest.raises(UsageError, match=r'^FILE, line 1: .* like {"key": "room/attic", "value"'):
        list(opened(data).items())
    with pytest.raises(UsageError, match=r'^FILE, line 1: .* like {"room/attic": "21.5"}$'):
        list(KeyFile(io.BytesIO(data), "FILE", options=OBJECT).items())


# --- files that travel -------------------------------------------------------------------------


def through_powershell(data: bytes) -> bytes:
    return data.decode("cp437").replace("\n", "\r\n").encode("utf-16")


def through_jq(data: bytes, *, sorts: bool = False) -> bytes:
    documents = map(json.loads, data.splitlines())
    return "\n".join(
        json.dumps(one, indent=2, ensure_ascii=False, sort_keys=sorts) for one in documents
    ).encode()


def through_terminal(data: bytes) -> bytes:
    note = b"raftpi: 3 keys of revision 57 written\n"
    text = b"[sudo] password for anna: \n" + data.replace(b"\n", b"\n" + note, 1) + note
    return (text + b"Connection to pi1 closed.\n").replace(b"\n", b"\r\n")


def older_backup() -> bytes:
    """Return a backup as older releases wrote it: in UTF-8."""
    documents = list(map(json.loads, backup_of(ITEMS).splitlines()[:-1]))
    documents[0]["version"] = 1
    del documents[0]["is_clock_synchronised"]
    data = "".join(json.dumps(one, ensure_ascii=False) + "\n" for one in documents).encode()
    return data + b'{"keys": 3, "sha256": "%s"}\n' % sha256(data).hexdigest().encode()


HARMLESS = {
    "unchanged": lambda data: data,
    "CRLF": lambda data: data.replace(b"\n", b"\r\n"),
    "UTF-16": lambda data: data.decode().encode("utf-16"),
    "byte order mark": lambda data: data.decode().encode("utf-8-sig"),
    "empty lines": lambda data: b"\n" + data + b"\r\n\n",
    "ssh -t": through_terminal,
    "jq": through_jq,
    "jq -S": lambda data: through_jq(data, sorts=True),
}


@pytest.mark.parametrize("change", [*HARMLESS.values(), through_powershell])
def test_backups_and_exports_survive_the_way(change: Callable[[bytes], bytes]) -> None:
    found = opened(change(backup_of(ITEMS)))
    assert (found.header, found.count, list(found.items())) == (HEADER, 3, ITEMS)
    assert list(opened(change(b"".join(map(entry_line, ITEMS)))).items()) == ITEMS


@pytest.mark.parametrize("change", [*HARMLESS.values(), through_powershell])
def test_a_backup_with_a_ttl_survives_the_way(change):
    header = replace(HEADER, is_clock_synchronised=True, replaced_clusters=(3,))
    items = [ExpiringItem(key=b"0", value=b"\xff", revision=9, lease=8, left_ms=1500), *ITEMS]
    data = backup_of(items, header)
    first, second = map(json.loads, data.splitlines()[:2])
    assert (first["version"], first["is_clock_synchronised"]) == (2, True)
    assert (second["lease"], second["left_ms"]) == (8, 1500)
    found = opened(change(data))
    assert (found.header, list(found.items()), found.may_have_ttls) == (header, items, True)
    assert list(salvaged(data[:-20]).items()) == items


@pytest.mark.parametrize("change", [name for name in HARMLESS if name != "UTF-16"])
def test_an_older_backup_is_read_if_nothing_was_lost(change: str) -> None:
    assert list(opened(HARMLESS[change](older_backup())).items()) == ITEMS


def test_changed_letters_in_an_older_backup_are_named() -> None:
    data = older_backup()
    for changed in (through_powershell(data), data.decode().encode("cp1252", "replace")):
        with pytest.raises(Refused, match="line 3: it is not in UTF-8"):
            opened(changed)


# --- the output of other programs --------------------------------------------------------------

# Printed by etcdctl 3.4.23.
ETCD_HEADER = (
    b'{"header":{"cluster_id":15875391935852295136,"member_id":7383792418829112008,"revision":5,'
    b'"raft_term":2}'
)
ETCD = ETCD_HEADER + (
    b',"kvs":[{"key":"Ymlu","create_revision":4,"mod_revision":4,"version":1,"value":"/wA="},'
    b'{"key":"ZW1wdHk=","create_revision":3,"mod_revision":3,"version":1},{"key":"bGVhc2Vk",'
    b'"create_revision":5,"mod_revision":5,"version":1,"value":"eA==","lease":1353510562671312905}'
    b'],"count":3}\n'
)
CONSUL = [{"key": "bin", "flags": 7, "value": "/wA="}, {"key": "empty", "flags": 0, "value": ""}]
PAGE = [{"key": "bin", "value": None, "value_base64": "/wA="}, {"key": "empty", "value": ""}]
MARKED = {"key": "door/guest", "value": "1234", "revision": 7, "leased": True}
UNMARKED = (
    "FILE marks no key as expiring, so the keys that it writes are lasting. Lists of raftpi 0.10.0 "
    "and earlier never have such marks"
)


@pytest.mark.parametrize(
    ("data", "notes"),
    [
        (ETCD, ["keys with a lease of etcd are left out: 1"]),
        (json.dumps(CONSUL, indent="\t").encode(), ["keys that lose their flags of Consul: 1"]),
        (
            json.dumps({"items": PAGE[:1], "more": True}).encode()
            + json.dumps({"items": PAGE[1:], "more": False}).encode(),
            [UNMARKED],
        ),
        (
            json.dumps({"entries": [*PAGE, MARKED]}).encode(),
            ["keys with a TTL or a lease are left out: 1"],
        ),
    ],
    ids=["etcd", "Consul", "all pages", "marked"],
)
def test_the_output_of_others_is_read(data: bytes, notes: list[str]) -> None:
    found = KeyFile(io.BytesIO(data), "FILE", options=ImportOptions(skips_leased=True))
    assert {item.key: item.value for item in found.items()} == {b"bin": b"\xff\0", b"empty": b""}
    assert found.notes == notes


@pytest.mark.parametrize("skips_damage", [False, True])
@pytest.mark.parametrize(
    ("data", "cause"),
    [
        (ETCD, r"To leave them out \(1\), add --skip-leased"),
        (json.dumps({"entries": [*PAGE, MARKED]}).encode(), r"export`. To leave them out \(1\)"),
        (json.dumps(MARKED).encode(), "has keys with a TTL or a lease, but not the time"),
        (json.dumps({"items": PAGE, "more": True}).encode(), "is only a part"),
        (b'[{"key": "a", "value": "ODA4MA=="}]', "Add --values text, or --values base64"),
        (b'[{"key": "a", "flags": 0, "value": ""}, {"key": "b", "value": "on"}]', "--values"),
    ],
)
def test_a_file_that_would_give_wrong_or_missing_keys_is_refused(data, cause, skips_damage):
    with pytest.raises(UsageError, match=cause):
        list(KeyFile(io.BytesIO(data), "FILE", skips_damage=skips_damage).items())


@pytest.mark.parametrize(
    ("form", "values", "value"),
    [
        ("[%s]", "text", b"ODA4MA=="),
        ("[%s]", "base64", b"8080"),
        ("%s", "", b"ODA4MA=="),
        ("%s", "base64", b"8080"),
    ],
)
def test_the_user_says_how_values_are_encoded(form, values, value):
    data = (form % '{"key": "a", "value": "ODA4MA=="}').encode()
    exported = entry_line(Item(key=b"b", value=b"b24=", revision=7))
    found = KeyFile(io.BytesIO(data + exported), "FILE", options=ImportOptions(values=values))
    assert ([item.value for item in found.items()], found.notes) == ([value, b"b24="], [])


@pytest.mark.parametrize(("field", "values"), [("revision", "base64"), ("flags", "text")])
def test_an_encoding_that_the_file_contradicts_is_refused(field, values):
    data = b'[{"key": "a", "value": "aGk=", "%s": 0}]' % field.encode()
    with pytest.raises(UsageError, match="--values would have no effect"):
        list(KeyFile(io.BytesIO(data), "FILE", options=ImportOptions(values=values)).items())


def test_an_empty_etcd_has_no_keys() -> None:
    assert list(opened(ETCD_HEADER + b"}\n").items()) == []


def test_a_plain_object_is_read() -> None:
    data = b'{"format": "raftpi backup", "n": 1.10,\r\n "o": {"a b": [1,\r\n null]}}'
    found = KeyFile(io.BytesIO(data), "FILE", options=OBJECT)
    assert {item.key: item.value for item in found.items()} == {
        b"format": b"raftpi backup",
        b"n": b"1.10",
        b"o": b'{"a b":[1,null]}',
    }


@pytest.mark.parametrize("value", ["1.10", "2.0", "-0", "1E3", '[1.10,{"ä\\"":"1.10"},true,1e999]'])
def test_numbers_of_a_plain_object_stay_as_they_are_written(value: str) -> None:
    found = KeyFile(io.BytesIO(b'{"a": %s}' % value.encode()), "FILE", options=OBJECT)
    assert [item.value.decode() for item in found.items()] == [value]


@pytest.mark.parametrize(
    ("data", "cause"),
    [
        (b'{"a": 1,\n"a": 2}', "the field 'a' is given twice"),
        (b'{"a": {"b": 1, "b": 2}}', "the field 'b' is given twice"),
        (b'{"a": 1, "": 2}', "field 2 of the object in line 1: the key is empty"),
        (b'{"a": %s}' % (b"[" * 900 + b"]" * 900), "nested more than 100 levels"),
    ],
    ids=range(4),
)
def test_a_mistake_in_a_plain_object_is_named(data: bytes, cause: str) -> None:
    with pytest.raises(UsageError, match=cause):
        list(KeyFile(io.BytesIO(data), "FILE", options=OBJECT).items())


def test_what_programs_print_is_no_plain_object() -> None:
    line = entry_line(ITEMS[0])
    for data in (line, line * 2, b'{"entries": [%s]}' % line, backup_of([]), ETCD):
        with pytest.raises(UsageError, match="without --object"):
            KeyFile(io.BytesIO(data), "FILE", options=OBJECT)
    for data in (b'{"key": "a", "value": "b"}', b'{"items": [{"key": "a"}], "revision": 5}'):
        assert len(list(KeyFile(io.BytesIO(data), "FILE", options=OBJECT).items())) == 2


# --- skipping damage ---------------------------------------------------------------------------

MANY = [
    Item(key=b"k%03d" % n, value=sha256(b"%d" % n).hexdigest().encode(), revision=n % 9 + 1)
    for n in range(300)
]


def salvaged(data: bytes) -> KeyFile:
    return KeyFile(io.BytesIO(data), "FILE", skips_damage=True)


@pytest.mark.parametrize("byte", [b"\0", b"\xff"])
def test_a_bad_sector_costs_only_its_lines(byte: bytes) -> None:
    good = backup_of(MANY)
    for at in range(0, len(good), 11 * 512):
        bad = good[:at] + byte * 512 + good[at + 512 :]
        found = salvaged(bad)
        left = [item for item in MANY if b"\n" + entry_line(item) in bad]
        assert (list(found.items()), found.count) == (left, len(left))
        assert found.header == (HEADER if at else None)


def test_a_sector_that_the_disk_cannot_read_is_skipped() -> None:
    class BadCard(io.BytesIO):
        def read(self, size: int = -1) -> bytes:
            if self.tell() <= 9000 < self.tell() + size:
                raise OSError(errno.EIO, "Input/output error")
            return super().read(size)

    found = KeyFile(BadCard(backup_of(MANY)), "FILE", skips_damage=True)
    items = list(found.items())
    assert (items[0], items[-1], len(items) > 255) == (MANY[0], MANY[-1], True)
    assert all(item in MANY for item in items)


def test_damage_that_is_still_json_is_skipped_and_named() -> None:
    items = [*MANY[:9]]
    items[2] = replace(items[2], key=b"z002")
    items[6] = replace(items[6], revision=58)
    found = salvaged(backup_of(items)[:-4] + b'"}')
    assert list(found.items()) == [MANY[n] for n in (0, 1, 4, 5, 7, 8)]
    assert found.damage[1:] == [
        "skips the lines 4 to 5, after the key 'k001' and before the key 'k004'",
        "skips line 8, after the key 'k005' and before the key 'k007'",
        "keys that can be read: 6 of 9. No checksum confirms them, so check the important ones",
    ]


def test_gzip_is_read_up_to_the_damage() -> None:
    good = gzip.compress(backup_of(MANY))
    for at in range(4096, len(good) - 512, 1024):
        for bad in (good[:at], good[:at] + bytes(512) + good[at + 512 :]):
            items = list(salvaged(bad).items())
            assert items == MANY[: len(items)]
            assert len(items) > 300 * at // len(good) - 50


def test_gzip_that_is_cut_off_or_followed_by_text_gives_all_whole_lines() -> None:
    data = backup_of(MANY)
    good = gzip.compress(data)
    for at in range(400, len(good), 1499):
        count = zlib.decompressobj(31).decompress(good[:at]).count(b"\n") - 1
        found = salvaged(good[:at])
        assert (found.header, list(found.items())) == (HEADER, MANY[:count])
        assert f"skips all after the key 'k{count - 1:03}'" in found.damage
    for packed in (good, gzip.compress(data[:999]) + gzip.compress(data[999:])):
        assert list(salvaged(packed + b"Connection to pi1 closed.\n").items()) == MANY


def test_gzip_with_zeros_up_to_its_end_gives_no_wrong_key() -> None:
    good = gzip.compress(backup_of(MANY[:20]))
    for at in range(700, len(good) - 8, 3):
        items = list(salvaged(good[:at] + bytes(8)).items())
        assert items == MANY[: len(items)]


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
@pytest.mark.parametrize("change", [bytes, through_jq])
def test_a_bad_sector_in_a_file_that_has_travelled(
    change: Callable[[bytes], bytes], encoding: str
) -> None:
    good = change(backup_of(MANY)).decode().encode(encoding)
    first = 0 if encoding == "utf-8" else 2  # UTF-16 is known by its byte order mark
    for at in (first, 8192, len(good) // 512 * 512 - 1024):
        bad = good[:at] + bytes(512) + good[at + 512 :]
        text = "\n" + bad.decode(encoding)
        left = [one for one in MANY if f"\n{change(entry_line(one)).decode().strip()}\n" in text]
        assert len(left) > 290
        assert list(salvaged(bad).items()) == left


@pytest.mark.parametrize("start", [b"\0", b"{\0", b"{\0\0\0"])
def test_zeros_at_the_start_are_not_taken_for_utf_16(start: bytes) -> None:
    assert list(salvaged(start + backup_of(MANY)[len(start) :]).items()) == MANY


def test_too_deep_a_line_is_skipped() -> None:
    data = entry_line(MANY[0]) + b"[" * 200_000 + b"\n" + entry_line(MANY[1])
    assert list(salvaged(data).items()) == MANY[:2]


def test_letters_that_a_code_page_has_changed_are_skipped() -> None:
    assert list(salvaged(through_powershell(older_backup())).items()) == [ITEMS[0], ITEMS[2]]


def test_several_backups_in_one_file_are_refused() -> None:
    one = backup_of(MANY[:20])
    for data in (one * 2, gzip.compress(one) * 2, through_jq(one * 2, sorts=True)):
        for read in (opened, salvaged):
            with pytest.raises(Refused, match=r"^FILE holds several backups"):
                read(data)
    for data in (one[:999] + one, bytes(512) + one[512:] + one, one + bytes(512) + one[512:]):
        with pytest.raises(Refused, match=r"^FILE holds several backups"):
            salvaged(data)


def test_a_line_without_end_is_not_read_to_its_end(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("raftpi.formats.json_input.MAX_DOCUMENT_BYTES", 10_000)
    monkeypatch.setattr("raftpi.formats.json_input.BESIDE_VALUE_BYTES", 0)
    file = io.BytesIO(entry_line(MANY[0]) + bytes(1_000_000))
    found = KeyFile(file, "FILE", skips_damage=True)
    assert (found.count, file.tell() < 20_000) == (1, True)
    assert "skips all from line 2 on, after the key 'k000'" in found.damage


def test_nothing_is_skipped_without_damage_and_nothing_left_is_refused() -> None:
    found = salvaged(backup_of(ITEMS))
    assert (found.damage, list(found.items())) == ([], ITEMS)
    with pytest.raises(Refused, match="No key can be read"):
        salvaged(bytes(5000))


@pytest.mark.parametrize("text", [bytes(range(128)), b'a "b" \\ /', b"", "é".encode(), b"\xff"])
def test_the_line_of_a_key_is_that_of_the_json_encoder(text: bytes) -> None:
    item = Item(key=b"k" + text, value=text, revision=2**63)
    document = entry_document(item.key, item.value, item.revision)
    assert entry_line(item) == json.dumps(document).encode() + b"\n"
