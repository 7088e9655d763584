"""For root, the check sees the new files at their real paths. With real services and mounts."""

import shutil
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest

from raftpi.cli.follow.file import FollowedFile
from raftpi.cli.follow.loop import Options
from raftpi.system.file_preview import LAUNCHER, pack_changes
from tests.unit.cli.follow.following import Site, files_in

pytestmark = pytest.mark.root

NGINX = shutil.which("nginx") or Path(sys.executable).parent / "nginx"
# The check, the main file, and the included file with a number.
SERVICES = {
    "nginx": (
        f"{NGINX} -t -q -e stderr -c SITE/main.conf",
        "pid SITE/../nginx.pid; error_log stderr; include SITE/lan/hosts.conf;",
        "events { worker_connections 10%d; }",
    ),
    "dnsmasq": (
        "/usr/sbin/dnsmasq --test -C SITE/main.conf",
        "conf-file=SITE/lan/hosts.conf",
        "address=/printer.lan/10.0.0.%d",
    ),
}
REFUSED = "stays as it is: the check ended with exit code"


@pytest.fixture
def site(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with closing(Site(tmp_path / "site")) as site:
        yield site


@pytest.fixture(params=SERVICES)
def service(request, site):
    """The check also notes in `outside` what another process sees of the included file."""
    check, main, hosts = (one.replace("SITE", str(site.path)) for one in SERVICES[request.param])
    look = f"cat /proc/$PPID/root{site.path}/lan/hosts.conf >> outside"
    return f"{look}; {check}", main.encode(), hosts.encode()


def test_a_blank_directory_is_filled_and_takes_the_repair_of_a_typo(site, service):
    check, main, hosts = service
    site.start(check=check)
    site.follow({"main.conf": main, "lan/hosts.conf": hosts % 1})
    for refused in (b"typo" + hosts % 2, None):
        site.write({"lan/hosts.conf": refused})
        assert REFUSED in site.turn()
        assert site.files() == {"main.conf": main, "lan/hosts.conf": hosts % 1}
    site.follow({"lan/hosts.conf": hosts % 3})
    assert site.files()["lan/hosts.conf"] == hosts % 3
    assert Path("outside").read_bytes() == hosts % 1 * 3


def test_a_single_file_is_checked_through_the_file_that_includes_it(site, service):
    check, main, hosts = service
    path = site.path / "lan/hosts.conf"
    path.parent.mkdir(parents=True)
    (site.path / "main.conf").write_bytes(main)
    file = FollowedFile(str(path), b"hosts", Options(check, timeout_us=60_000_000))
    found = []
    for value in (hosts % 1, b"typo" + hosts % 2, hosts % 3):
        site.cluster.put(b"hosts", value)
        found.append((file._update(site.client), path.read_bytes()))
    file._record.close()
    assert found == [("", hosts % 1), (f"{path} {REFUSED} 1", hosts % 1), ("", hosts % 3)]
    assert Path("outside").read_bytes() == hosts % 1 * 2


def test_the_check_sees_the_directory_as_it_will_be(site, monkeypatch):
    listing = "find . -name '.raftpi*' -prune -o -printf '%p %y %m %U %l\\n' | sort; cat link"
    site.start()
    site.follow({"same": b"0", "changed": b"1", "d/e/removed": b"1", "to-d": b"1", "to-f/a": b"1"})
    (site.path / "own").mkdir(0o710)
    (site.path / "own/file").touch(0o600)
    (site.path / "link").symlink_to("changed")
    site.path.chmod(0o751)
    monkeypatch.chdir(site.path)
    site.start(check=f"{{ {listing}; cat; }} > ../seen")
    gone = dict.fromkeys(["d/e/removed", "to-d", "to-f/a"])
    site.follow(gone | dict.fromkeys(["changed", "f/g/added", "own/added", "to-d/a", "to-f"], b"2"))
    assert Path("../seen").read_bytes() == subprocess.check_output(["sh", "-c", listing])
    assert len(files_in(site.path)) == 7


def test_a_new_file_in_the_root_directory_is_seen_and_not_created(tmp_path):
    (tmp_path / "new").write_text("new")
    path = Path("/raftpi-test-preview")
    changes = pack_changes({path: tmp_path / "new"})
    assert subprocess.check_output([*LAUNCHER, "/bin/cat", path], input=changes) == b"new"
    assert not path.exists()


@pytest.mark.parametrize("mounted", ["m/x", "m"])
def test_a_mount_point_is_a_failure_that_stops_no_other_file(site, mounted):
    site.start(check="true")
    site.follow({"m/x": b"1", "z": b"1"})
    subprocess.run(["mount", "--bind", site.path / mounted, site.path / mounted], check=True)
    try:
        for value in (b"2", b"3"):
            site.write({"m/x": value, "m/y": value, "z": value})
            assert site.turn().startswith(f"{site.path}/m/x cannot be changed (")
            assert (site.files()["m/x"], site.files()["z"]) == (b"1", value)
    finally:
        subprocess.run(["umount", site.path / mounted], check=True)
    assert (site.turn(), site.files()) == ("", dict.fromkeys(["m/x", "m/y", "z"], b"3"))
