"""The files of the installer in the clone."""

import sys
from pathlib import Path

INSTALLER = Path(__file__).resolve().parent
PLAYBOOKS = INSTALLER.parent / "ansible"
ROLE = PLAYBOOKS / "roles/raftpi"
# The command `raftpi` of the environment in which the installer runs.
COMMAND = Path(sys.executable).with_name("raftpi")
# Git ignores these.
INVENTORY = PLAYBOOKS / "inventory.yml"
DRAFT = PLAYBOOKS / "inventory.draft.yml"
KNOWN_ACCESS = PLAYBOOKS / "known-access.txt"
GRANTED_ACCESS = PLAYBOOKS / "granted-access.json"
KNOWN_CLUSTER = PLAYBOOKS / "known-cluster.json"
APPLIED_SETTINGS = PLAYBOOKS / "applied-settings.json"
NEW_CLUSTER = PLAYBOOKS / "new-cluster"
OWN_TASKS = PLAYBOOKS / "own.yml"
LOG = PLAYBOOKS / "playbook.log"
