"""The commands `raftpi kubernetes node`, `web` and `offline`."""

import json
import os
import sys
import time
from typing import TYPE_CHECKING

from raftpi.cli.output import print_note
from raftpi.errors import Refused
from raftpi.kubernetes.names import NODE_IDS, Names, Paths

if TYPE_CHECKING:
    from argparse import Namespace

POLL_S = 0.05
MAY_MAKE_CLUSTER = ("restore", "recover")


def node(arguments: "Namespace") -> int:
    """Supervise the daemon of this pod until a signal stops it."""
    from raftpi.config.file import wants_json_log
    from raftpi.kubernetes.api import Api
    from raftpi.kubernetes.supervisor import Supervisor
    from raftpi.system.json_log import JsonLog, run_with_json_log

    def run(json_log: JsonLog | None) -> int:
        names = Names.from_environment(os.environ)
        api = Api(os.environ, names.namespace, keeps_connection=True)
        return Supervisor(names, Paths(), _node_id(names), api, json_log).run()

    return run_with_json_log(run) if wants_json_log(str(Paths().config)) else run(None)


def web(arguments: "Namespace") -> int:
    """Wait until the supervisor has written the configuration, and run the gateway."""
    from raftpi.cli.commands import board
    from raftpi.kubernetes.gateway import HOSTS_VARIABLE, known_hosts, listen_address

    names, config = Names.from_environment(os.environ), Paths().config
    os.environ[HOSTS_VARIABLE] = json.dumps(known_hosts(names, os.environ))
    while not config.exists():
        time.sleep(POLL_S)
    arguments.config, arguments.listen = str(config), listen_address(os.environ)
    return board.web(arguments)


def offline(arguments: "Namespace") -> int:
    """Run another raftpi command while the daemon is stopped, and record a cluster that it makes.

    The record is what makes the cluster count. If this is killed before, the pod treats the new
    data like that of any other cluster, and the command can be repeated.
    """
    import subprocess

    from raftpi.kubernetes.api import Api, ApiError
    from raftpi.kubernetes.decisions import entry_of
    from raftpi.kubernetes.offline import keep_daemon_stopped, record
    from raftpi.kubernetes.volume import Volume
    from raftpi.kubernetes.watcher import recorded_in
    from raftpi.transport.resolver import look_up

    names, paths, api, former = Names.from_environment(os.environ), Paths(), None, ""
    volume = Volume(paths.data, _node_id(names))
    words = list(arguments.words)
    if arguments.command in MAY_MAKE_CLUSTER:
        api = Api(os.environ, names.namespace)
        try:
            former = recorded_in(api.patch("configmaps", names.name, {}))
            pods = api.get("statefulsets", names.name)
        except ApiError as error:
            raise Refused(f"cannot record a new cluster: {error}. Nothing was changed") from None
        # `recover` gives up the data of the pods that it is told, so a person must name those.
        if arguments.command == "restore":
            # A pod that cannot start has no address. One whose port is open is still checked.
            is_none_ready = pods.get("status") and not pods["status"].get("readyReplicas")
            # Without DNS no pod has an address either, and all may run with their data.
            is_all_lost = is_none_ready and look_up(names.host(_node_id(names)))
            lost = NODE_IDS if is_all_lost else NODE_IDS[pods["spec"]["replicas"] :]
            words[:0] = [f"--lost={names.pod(one)}" for one in lost]
    keep_daemon_stopped(paths.runtime)
    print_note("the daemon is stopped until this command ends")
    before = volume.replica()
    command = [sys.executable, "-m", "raftpi", arguments.command, *words]
    code = subprocess.call(command, close_fds=False)
    after = volume.replica()
    if api is not None and after is not None and after != before:
        record(api, names, entry_of(after.cluster_id), print_note, former=former)
    return code if code >= 0 else 128 - code


def _node_id(names: Names) -> int:
    return names.node_id(os.uname().nodename.partition(".")[0])
