"""Keys and values in JSON. Users' programs read this, so names and values must stay as they are.

The other documents are in `json_documents.py`, which `raftpi get` does not take the time to import.
"""


def entry_document(key: bytes, value: bytes, revision: int) -> dict[str, object]:
    """Return a key with its value and its revision, the log index of the last write."""
    return {**json_text("key", key), **json_text("value", value), "revision": revision}


def lease_mark(*, is_leased: bool) -> dict[str, object]:
    """Return the field of an entry whose key has a TTL or a lease, which a copy would lose."""
    return {"leased": True} if is_leased else {}


def json_text(name: str, data: bytes) -> dict[str, object]:
    """Return {name: text}, or {name: null, name_base64: …} for bytes that are not UTF-8."""
    try:
        return {name: data.decode("utf-8")}
    except UnicodeDecodeError:
        import base64

        return {name: None, f"{name}_base64": base64.b64encode(data).decode("ascii")}
