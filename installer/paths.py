"""The files of the installer in the clone."""

from pathlib import Path

INSTALLER = Path(__file__).resolve().parent
PLAYBOOKS = INSTALLER.parent / "ansible"
ROLE = PLAYBOOKS / "roles/raftpi"
# Git ignores these.
INVENTORY = PLAYBOOKS / "inventory.yml"
DRAFT = PLAYBOOKS / "inventory.draft.yml"
KNOWN_ACCESS = PLAYBOOKS / "known-access.txt"
GRANTED_ACCESS = PLAYBOOKS / "granted-access.json"
KNOWN_CLUSTER = PLAYBOOKS / "known-cluster.json"
LOG = PLAYBOOKS / "playbook.log"
