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
APPLIED_SETTINGS = PLAYBOOKS / "applied-settings.json"
# It exists from the owner's wish for an empty cluster until this clone has seen a board with data.
NEW_CLUSTER = PLAYBOOKS / "new-cluster"
LOG = PLAYBOOKS / "playbook.log"
