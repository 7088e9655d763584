"""The filters of the Ansible role, so that the installer decides as the playbooks do."""

import runpy
from typing import Any

from installer import paths


def _load(name: str) -> dict[str, Any]:
    return runpy.run_path(str(paths.ROLE / f"filter_plugins/raftpi_{name}.py"))


_cluster, _record = _load("cluster"), _load("record")
cluster = _cluster["cluster"]
without_vote = _cluster["without_vote"]
identity = _record["identity"]
installed_clients = _record["installed_clients"]
read_record = _record["read_record"]
is_empty = _load("health")["is_empty"]
unknown_variables = _load("variables")["unknown_variables"]
