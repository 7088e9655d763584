"""The Ansible inventory of the virtual boards."""

import json
from collections.abc import Mapping

from tests.deployment.boards.bench import layout
from tests.deployment.boards.bench.ssh import OPTIONS

GROUP = "raftpi"


def inventory(
    boards: Mapping[int, Mapping[str, object]], variables: Mapping[str, object] | None = None
) -> str:
    """Return an inventory as JSON, which is valid YAML.

    `boards` contains the variables of each board, and `variables` those of the whole group.
    """
    hosts = {
        layout.board_name(number): {
            "ansible_host": layout.board_address(number),
            "raftpi_id": number,
            **own,
        }
        for number, own in boards.items()
    }
    connection = {
        "ansible_user": "root",
        "ansible_ssh_private_key_file": str(layout.ssh_key()),
        "ansible_python_interpreter": "/usr/bin/python3",
        "ansible_ssh_common_args": " ".join(OPTIONS),
        "ansible_control_path_dir": str(layout.ssh_connections()),
    }
    group = {"hosts": hosts, "vars": {**connection, **(variables or {})}}
    return json.dumps({GROUP: group}, indent=2) + "\n"
