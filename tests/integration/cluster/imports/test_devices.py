"""Pushes to real followers, as docs/DEVICES.md describes them."""

import json
import random
import re
import shlex
import shutil
import subprocess
from contextlib import ExitStack
from pathlib import Path

import pytest

from raftpi.cli.device_reports import read_reports
from raftpi.cli.key_import.push import devices
from raftpi.cli.main import main
from raftpi.client import Client
from tests.integration.cluster.guarded import GuardedCluster
from tests.integration.cluster.imports.fleet import Device, files_in
from tests.integration.cluster.imports.keys import write
from tests.project.docs.blocks import blocks
from tests.support.soak import soak_except, soak_size
from tests.support.waiting import wait_until

PUSH = "import site --prefix site/ --delete"
LIMIT_S = 60


@pytest.fixture
def stack():
    with ExitStack() as opened:
        yield opened


def switch_on(stack, client, *fleet):
    for device in fleet:
        device.switch_on()
        stack.callback(device.switch_off)
    wait_until(lambda: len(read_reports(client)) == len(fleet), "all report", timeout_s=LIMIT_S)


def await_git(fleet):
    def have_it():
        return all(files_in(Path("site")) == one.loaded() == one.files() for one in fleet)

    wait_until(have_it, "all devices have the files of git", timeout_s=LIMIT_S)


def rights_on_the_page():
    (block,) = blocks("docs/DEVICES.md", "yaml", "raftpi_clients")
    return {
        name: "\n".join(
            f"{right} = {json.dumps(prefixes.split(', '))}"
            for right, prefixes in re.findall(r"(read|write): \[(.*?)\]", rest)
        )
        for name, rest in re.findall(r"name: (\w+)(.*)", block)
    }


def restore(cluster, run, backup):
    for node_id in cluster.nodes:
        cluster.end(node_id)
    assert run("anna", f"restore {backup} --force --config pi1/raftpi.toml")[0] == 0
    cluster.start([1])
    wait_until(lambda: run("anna", "list site/")[0] == 0, "pi1 leads", timeout_s=LIMIT_S)
    for node_id in (2, 3):
        shutil.rmtree(cluster.home(node_id) / "data")
        cluster.start([node_id])
        assert run("anna", f"rejoin --config pi{node_id}/raftpi.toml")[0] == 0


@pytest.mark.soak
def test_three_devices_agree_with_git_through_every_task(tmp_path, stack, capsys, monkeypatch):
    monkeypatch.chdir(tmp_path)
    cluster = GuardedCluster(tmp_path, timing="wifi")
    cluster.write_rights(**rights_on_the_page())
    cluster.start()
    stack.callback(cluster.stop)

    def run(key, line):
        capsys.readouterr()
        code = main([*shlex.split(line), "--key", str(cluster.key_file(key)), "--timeout", "30"])
        return code, *capsys.readouterr()

    def push(**files):
        write({name: text.encode() for name, text in files.items()})
        subprocess.run("git add -A; git commit -qm push", shell=True, cwd="site", check=True)
        code, out, err = run("ci", PUSH)
        assert "may not" not in err
        return code, out.splitlines()[2:], out + err

    def await_health():
        wait_until(lambda: run("bob", "status --check")[0] == 0, "healthy", timeout_s=LIMIT_S)

    subprocess.run(
        "git init -q site; cd site; git config user.name a; git config user.email a@example.org",
        shell=True,
        check=True,
    )
    anna = stack.enter_context(Client(key=cluster.key_file("anna"), timeout_s=LIMIT_S))
    fleet = [
        Device(tmp_path, name, "--key", cluster.key_file(key))
        for name, key in (("attic", "attic"), ("pi1", "anna"), ("porch", "bob"))
    ]
    switch_on(stack, anna, *fleet)
    everywhere = (0, ["applied on attic, pi1, porch"])
    assert push(heating="20", lights="18:00")[:2] == everywhere
    run("anna", "backup backup.gz")

    code, lines, text = push(heating="typo", lights="19:00")
    assert (code, [line.split(" (")[0] for line in lines]) == (
        6,
        [f"not applied on {device.name}" for device in fleet],
    )
    assert [device.files() for device in fleet] == [{"heating": "20", "lights": "18:00"}] * 3
    assert run("bob", "status --check")[1].count("has not applied its followed files") == 3
    assert run("ci", re.search("raftpi (revert .*) --key", text)[1])[0] == 0
    await_health()
    assert push(heating="21")[:2] == everywhere

    fleet[2].switch_off()
    code, lines, _ = push(heating="22")
    assert (code, lines[0], lines[1][:20]) == (0, "applied on attic, pi1", "no answer from porch")
    assert "porch has not confirmed an import" in run("bob", "status --check")[1]
    fleet[2].switch_on()
    await_health()

    run("bob", "put site/heating 15")
    code, _, text = push(lights="20:00")
    assert (code, "site/heating by bob for user" in text) == (1, True)
    assert push(heating="15", door="closed")[:2] == everywhere

    restore(cluster, run, "backup.gz")
    old = {"heating": "20", "lights": "18:00"}
    wait_until(lambda: all(one.loaded() == old for one in fleet), "restored", timeout_s=LIMIT_S)
    assert push(heating="16")[:2] == everywhere
    await_git(fleet)
    await_health()


@pytest.mark.slow
@pytest.mark.parametrize("seed", soak_except({1}, range(1, soak_size(5, full=30))))
def test_applied_on_means_installed_and_reloaded(
    run, cluster, client, stack, tmp_path, monkeypatch, seed
):
    chance = random.Random(seed)
    fleet = [Device(tmp_path, name, "--dir", cluster.directory) for name in ("attic", "porch")]
    switch_on(stack, client, *fleet)
    monkeypatch.setattr(devices, "_wait_s", lambda _: 3)
    write({"base": b"0"})
    confirmed_count = 0
    for step in range(soak_size(20, full=60)):
        name, device = chance.choice(["a", "b", "sub/c"]), chance.choice(fleet)
        match chance.choices(
            ["write", "remove", "typo", "hand", "switch", "outage"], [6, 2, 1, 2, 3, 1]
        )[0]:
            case "write":
                write({name: b"%d" % step})
            case "remove":
                Path("site", name).unlink(missing_ok=True)
            case "typo":
                write({"base": b"typo"})
            case "hand":
                client.put(f"site/{name}", f"by hand {step}")
            case "switch":
                device.switch_off() if device.is_on else device.switch_on()
            case "outage":
                cluster.kill(1)
                cluster.start()
        if chance.random() < 0.3:
            continue
        code, out, _ = run(f"{PUSH} --force --json")
        pushed = files_in(Path("site"))
        states = {one["host"]: one["state"] for one in json.loads(out)["devices"]}
        assert code == (6 if "failed" in states.values() else 0)
        for device in fleet:
            assert "typo" not in device.files().values()
            if states.get(device.name) == "applied":
                assert device.files() == device.loaded() == pushed, device.log.read_text()
                confirmed_count += 1
        write({"base": b"0"})
    for device in fleet:
        if not device.is_on:
            device.switch_on()
    run(f"{PUSH} --force")
    await_git(fleet)
    wait_until(lambda: run("status --check")[0] == 0, "healthy", timeout_s=LIMIT_S)
    assert confirmed_count
