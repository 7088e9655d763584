"""Whether a known cluster still runs, with a real node that does not accept this computer."""

import subprocess
import sys

from installer.prepare.contact import running
from raftpi.formats.toml_file import format_table
from raftpi.transport.keys import make_key_pair, write_key
from tests.support.ports import closed_endpoint, free_ports
from tests.support.waiting import wait_until


def known_cluster(directory, public, client):
    directory.mkdir()
    node = format_table(
        "", id=1, name="pi1", client=client, status=closed_endpoint(), public=public
    )
    (directory / "trusted.toml").write_text(f"[[node]]\n{node}")
    return directory


def test_only_a_node_that_proves_its_key_counts(home):
    pair, (peer, client, status) = make_key_pair(), (f"tcp://127.0.0.1:{n}" for n in free_ports(3))
    own = known_cluster(home / "own", pair.public, client)
    write_key(own / "node.key", pair)
    member = format_table("", id=1, name="pi1", peer=peer, client=client, status=status)
    (home / "raftpi.toml").write_text(
        f'[node]\nid = 1\ndata = "{home}/data"\nruntime = "{home}/run"\n'
        f'[security]\nkeys = "{own}"\ntrusted = "{own}/trusted.toml"\n[[member]]\n{member}'
    )
    at_its_address = known_cluster(home / "other keys", make_key_pair().public, client)
    off = known_cluster(home / "off", pair.public, closed_endpoint())
    moved = known_cluster(home / "moved", pair.public, client.replace("127.0.0.1", "127.0.0.2"))
    (moved / "known-addresses").write_text("127.0.0.2 127.0.0.1\n")
    damaged = known_cluster(home / "damaged", "", client)

    words = [sys.executable, "-m", "raftpi", "node", "--config", home / "raftpi.toml"]
    with subprocess.Popen(words) as node:
        try:
            wait_until(lambda: node.poll() is not None or running([own]), "it answers", 60)
            assert running([own, at_its_address, off, moved, damaged]) == {own, moved}
        finally:
            node.kill()
    assert running([own]) == set()
