"""`raftpi get` and `put` start quickly: they do little besides their work.

`python -m bench.command_start` measures the time.
"""

import json
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from raftpi.client import Client
from tests.integration.cluster.guarded import GuardedCluster

# Runs the command as its script does, and prints what it has done as the last line.
PROGRAM = """
import atexit, gc, json, sys
import msgpack, zmq

def has_code(text):
    # Python 3.13 compiles an empty function for each dataclass without methods.
    return not text.endswith(b" return ()")

def report():
    print()
    print(json.dumps({
        "modules": sorted(set(sys.modules) - before),
        "compiled_count": sum(name == "<string>" and has_code(text) for text, name in compiled),
        "collection_count": len(collections),
        "is_frozen": gc.get_freeze_count() > frozen_count,
    }))

before, compiled, collections, frozen_count = set(sys.modules), [], [], gc.get_freeze_count()
atexit.register(report)
sys.addaudithook(lambda event, arguments: event == "compile" and compiled.append(arguments))
gc.callbacks.append(lambda *_: "raftpi.cli.arguments" in sys.modules and collections.append(1))

from raftpi.cli.main import main
sys.exit(main())
"""
NOT_NEEDED = {
    *("asyncio", "hashlib", "logging", "shutil", "ssl", "subprocess", "tempfile"),
    *("raftpi.config", "raftpi.health", "raftpi.node", "raftpi.raft", "raftpi.storage"),
    *("raftpi.cli.arguments.cluster", "raftpi.client.async_client", "raftpi.kv.store"),
    *("raftpi.rights", "raftpi.transport.curve"),
}
# Methods of dataclasses and named tuples: about 50. With `dataclass` for all classes, over 500.
MAX_COMPILED_COUNT = 80


@pytest.fixture(scope="module")
def board_config(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """Return the raftpi.toml of a running node, with a client key beside it."""
    cluster = GuardedCluster(tmp_path_factory.mktemp("cluster"))
    shutil.copy(cluster.key_file("bob"), cluster.home(1) / "client.key")
    cluster.start()
    try:
        with Client(key=cluster.key_file("bob"), timeout_s=30) as client:
            client.put("mode", "day")
        yield cluster.home(1) / "raftpi.toml"
    finally:
        cluster.stop()


@pytest.mark.parametrize("words", ["get mode", "put other night"])
def test_the_command_imports_compiles_and_collects_little(board_config: Path, words: str) -> None:
    command = [*words.split(), "--config", board_config, "--timeout", "30"]
    printed = subprocess.check_output([sys.executable, "-c", PROGRAM, *command], timeout=60)
    done = json.loads(printed.splitlines()[-1])
    assert "raftpi.client.client" in done["modules"]
    assert NOT_NEEDED & set(done["modules"]) == set()
    assert 0 < done["compiled_count"] <= MAX_COMPILED_COUNT
    assert done["collection_count"] == 0
    assert done["is_frozen"]
