"""The table "Which keys are copied" of docs/BACKUP.md, on every path that copies keys."""

import json
import shlex
import shutil
import time
from pathlib import Path

import pytest

from raftpi.cli.main import main
from raftpi.client import Client, Put
from raftpi.errors import Refused
from raftpi.local_cluster.cluster import LocalCluster
from raftpi.one_board.jobs.runs import Run
from raftpi.system.date import Date
from tests.integration.cluster.waiting import wait_until_whole
from tests.support.waiting import wait_until

DAY_S = 86_400
STOP, START = '{"is_stopped": true}', '{"is_stopped": false}'


def run_at(hour):
    began = f"2026-12-22 {hour:02}:00:00"
    return Run("hourly", began, 1_797_897_600 + 3600 * hour, "never", is_done=True).text()


# The value and the TTL in days of each key when the files are written. A day and a half pass
# before they are read. "lease" is written with a lease.
SAVED = {
    "lasting": ("saved", None),
    "ttl": ("saved", 10),
    "expired": ("saved", 1),
    "lease": ("saved", None),
    "one-board/pump": (run_at(1), None),
    "one-board/heater/wish": (STOP, None),
    "one-board/fan/wish": (START, 10),
}
# What the cluster has then. The heater was started again.
LATER = {
    "lasting": ("later", None),
    "one-board/pump": (run_at(2), None),
    "one-board/fan/wish": (STOP, None),
    "one-board/valve/wish": (STOP, None),
}
WRITTEN_BACK = LATER | {"lasting": ("saved", None), "ttl": ("saved", 8.5)}
PREFIXES = "--prefix l --prefix t --prefix e --prefix o"


class Home:
    def __init__(self, cluster, capsys):
        self.cluster, self._capsys = cluster, capsys

    def client(self):
        return Client(self.cluster.endpoints(), timeout_s=30)

    def run(self, line, code=0):
        self._capsys.readouterr()
        found = main([*shlex.split(line), "--dir", str(self.cluster.directory), "--timeout", "30"])
        printed = self._capsys.readouterr()
        assert found == code, printed
        return printed

    def replace_keys(self, keys):
        with self.client() as client:
            client.delete_prefix("", allow_empty=True)
            for key, (value, days) in keys.items():
                client.put(key, value, ttl_s=days and days * DAY_S)

    def keys(self):
        with self.client() as client:
            found = {}
            for entry in client.list():
                left_s = client.ttl(entry.key).left_s
                found[entry.key_text] = (entry.value.decode(), left_s and round(left_s / DAY_S, 1))
            return found


def set_date(monkeypatch, days, *, is_synchronised=True):
    for module in ("backup", "import_keys", "restore"):
        monkeypatch.setattr(
            f"raftpi.cli.commands.{module}.current_date",
            lambda: Date(time.time() + days * DAY_S, is_synchronised),
        )


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    made = LocalCluster.create(tmp_path_factory.mktemp("copied") / "cluster", nodes=1)
    try:
        made.start()
        wait_until_whole(made)
        yield made
    finally:
        made.kill(1)


def save(home, monkeypatch):
    """Write the files `backup` and `export`, and let the time pass."""
    set_date(monkeypatch, 0)
    home.replace_keys(SAVED)
    with home.client() as client, client.lease(600) as lease:
        client.put("lease", "saved", lease=lease)
        home.run("backup backup")
        Path("export").write_text(home.run("export").out)
    set_date(monkeypatch, 1.5)
    home.replace_keys(LATER)


@pytest.fixture
def home(cluster, capsys, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    home = Home(cluster, capsys)
    save(home, monkeypatch)
    return home


@pytest.mark.parametrize("file", ["backup", "export"])
def test_a_file_has_all_but_the_keys_of_leases(home, file):
    lines = [one for one in map(json.loads, Path(file).read_text().splitlines()) if "key" in one]
    found = {
        one["key"]: (one["value"], round(one.get("left_ms", 0) / 1000 / DAY_S) or None)
        for one in lines
    }
    assert found == {key: saved for key, saved in SAVED.items() if key != "lease"}
    assert all(("made" in one) == (file == "export" and "left_ms" in one) for one in lines)


@pytest.mark.parametrize(
    "line",
    [
        "import backup",
        "import export",
        f"restore backup {PREFIXES}",
        f"restore backup {PREFIXES} --delete",
    ],
)
def test_writing_keys_back_leaves_services_and_jobs_alone(home, line):
    preview = home.run(f"{line} --dry-run --json")
    document = json.loads(preview.out)
    assert [change["key"] for change in document["changes"]] == ["lasting", "ttl"]
    assert (document["left_out_stops"], home.keys()) == (["heater"], LATER)
    for printed in (preview, home.run(line)):
        assert "`raftpi one-board stop heater`" in printed.err
        assert printed.err.count("the stop of") == 1
        assert "are left out: 1" in printed.err
    assert home.keys() == WRITTEN_BACK
    assert home.run(line).out == "nothing to do: all keys are there already\n"


def test_a_directory_and_their_own_prefix_leave_them_alone_too(home):
    Path("files/heater").mkdir(parents=True)
    Path("files/heater/wish").write_text(STOP)
    for line in ("import files", "restore backup"):
        assert "stop heater" in home.run(f"{line} --prefix one-board/ --delete").err
        assert home.keys() == LATER


@pytest.mark.parametrize("file", ["backup", "export"])
def test_without_a_synchronised_clock_no_key_expires_early(home, monkeypatch, file):
    set_date(monkeypatch, 1.5, is_synchronised=False)
    assert f"the age of the {file} is unknown" in home.run(f"import {file}").err
    assert home.keys() == WRITTEN_BACK | {"ttl": ("saved", 10), "expired": ("saved", 1)}


@pytest.mark.parametrize("date", [{"made": "yesterday"}, {"made": 5}, {"is_clock_synchronised": 1}])
def test_a_wrong_date_in_an_export_is_refused(home, date):
    line = json.loads(Path("export").read_text().splitlines()[0])
    Path("export").write_text(json.dumps(line | date))
    assert f"its field {next(iter(date))} must be" in home.run("import export", 2).err


def test_a_restore_keeps_all_stops_and_the_later_run(home):
    home.cluster.kill(1)
    printed = home.run("restore backup 1 --start").out
    assert home.keys() == WRITTEN_BACK | {"one-board/heater/wish": (STOP, None)}
    stopped = [line.split()[0] for line in printed.splitlines() if "stays stopped" in line]
    assert stopped == ["fan", "heater", "valve"]


def test_revert_puts_back_only_lasting_keys(home):
    with home.client() as client, client.lease(600) as lease:
        client.put("r/ttl", "saved", ttl_s=DAY_S)
        client.put("r/lease", "saved", lease=lease)
        revision = client.transaction([Put("r/lasting", "saved"), Put("one-board/r/wish", STOP)])
        client.delete_prefix("r/")
        client.put("one-board/r/wish", START)
        client.revert("r/", to=revision, prefix=True)
        with pytest.raises(Refused, match="never reverted"):
            client.revert("one-board/r/", to=revision, prefix=True)
    assert home.keys() == LATER | {"r/lasting": ("saved", None), "one-board/r/wish": (START, None)}


@pytest.fixture
def two(make_cluster, capsys, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    cluster = make_cluster(2)
    cluster.start()
    wait_until_whole(cluster)
    return Home(cluster, capsys)


def test_a_recovery_keeps_all_but_the_keys_of_leases(two):
    two.replace_keys(SAVED)
    with two.client() as client:
        client.put("lease", "saved", lease=client.lease(600))
        for node in (1, 2):
            two.cluster.kill(node)
        two.run("recover 1 --new-cluster --lost pi2 --start")
    assert two.keys() == {key: saved for key, saved in SAVED.items() if key != "lease"}


@pytest.mark.parametrize("source", ["directory", "export", "running node"])
def test_a_restore_on_a_new_card_keeps_the_stops_of_another_board(two, monkeypatch, capsys, source):
    save(two, monkeypatch)
    first, second = two.cluster.nodes
    with two.client() as client:
        revision = client.put("lasting", "later")
        wait_until(lambda: all(one.applied_index >= revision for one in client.status()), "applied")
    two.cluster.kill(1)
    shutil.rmtree(first.data)
    words = ["restore", "backup", "--json", "--config", str(first.config)]
    if source == "running node":
        words.append("--force")
    else:
        two.cluster.kill(2)
    if source == "export":
        assert main(["export", "one-board/", "--directory", second.data]) == 0
        exported = capsys.readouterr().out
        words += ["--stops-from", "stops"]
        Path("stops").touch()  # as after an export that has failed
        assert main(words) == 2
        assert "stops has no key below one-board/" in "".join(capsys.readouterr())
        Path("stops").write_text('{"key": "a", "value": "", "revision": 1, "leased": true}')
        assert main(words) == 2
        printed = "".join(capsys.readouterr())
        assert ("raftpi export one-board/" in printed, "--skip" in printed) == (True, False)
        Path("stops").write_text(exported)
    if source == "directory":
        words[-2:] = ["--dir", str(two.cluster.directory)]
        words.insert(2, "1")
    assert main(words) == 0
    printed = capsys.readouterr()
    assert json.loads(printed.out)["stopped"] == ["fan", "heater", "valve"]
    assert "not all data" not in printed.err
    if source == "running node":
        two.cluster.kill(2)
    two.cluster.start_node(1)
    assert two.keys() == WRITTEN_BACK | {"one-board/heater/wish": (STOP, None)}
