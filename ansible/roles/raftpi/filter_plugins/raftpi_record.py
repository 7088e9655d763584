"""Filters for /etc/raftpi/inventory.json, from which `make boards` can rebuild a lost inventory.

`settings` has the variables of each board, by raftpi_id. `removed` has the public keys and the
hashes of tokens that once had access. Present ones are in the files that grant the access.
"""

import base64
import json

# Only what describes a board: nothing about the login, no path or command of this computer, and
# nothing that overrides a guard. The id, name, address and priority are in raftpi.toml.
SETTINGS = tuple(
    f"raftpi_{name}"
    for names in (
        "people timing chaos log_level extra_settings insecure_network old_release_count",
        "lamp lamp_settings pin_factory lamp_environment boot_lamp strip strip_settings",
        "web web_listen web_settings backup backup_keep notify_url notify_command heartbeat_url",
        "tune_network static_address gateway dns interface peer_port client_port status_port",
        "watchdog watchdog_s keep_journal ready_timeout_s status_timeout_s",
    )
    for name in names.split()
)


def setting_names(variables):
    """Return the names of those variables that the boards store."""
    return [name for name in SETTINGS if name in variables]


def read_record(encoded):
    """Return the content of the file from its base64, or {} if it is missing or damaged."""
    try:
        found = json.loads(base64.b64decode(encoded))
        return {
            "settings": {
                number: {name: one[name] for name in setting_names(one)}
                for number, one in found["settings"].items()
            },
            "removed": [*map(str, found["removed"])],
        }
    except (ValueError, TypeError, KeyError, AttributeError):
        return {}


def installed_clients(survey):
    """Return the entries of raftpi_clients that a board has. `survey` is without strips."""
    trusted, rights = survey["trusted"] or {}, survey["rights"]
    boards = [node.get("name") for node in trusted.get("node", [])]
    limited = [] if rights["is_by_hand"] else rights["clients"]
    return [
        *(one for one in trusted.get("client", []) if one.get("name") not in boards),
        *(one | {"role": "limited"} for one in limited),
    ]


def identity(entry):
    """Return the public key of a client, or the hash of a token."""
    return str(entry.get("public") or entry.get("sha256")).strip()


def record(boards):
    """Return the new content of the file, which is the same for all boards.

    `boards` has the raftpi_record_part of each board in this run. Other members keep their
    settings.
    """
    settings, had_access, has_access = {}, set(), set()
    for board in boards:
        settings |= board["old"].get("settings", {})
        had_access |= {*board["old"].get("removed", []), *board["had_access"]}
        has_access |= {*board["has_access"]}
    for board in boards:
        # Others may have missed a run with --limit.
        settings |= {
            n: s for n, s in board["old"].get("settings", {}).items() if n == str(board["id"])
        }
    ids = {str(number) for board in boards for number in board["member_ids"]}
    settings = {number: one for number, one in settings.items() if number in ids}
    settings |= {str(one["id"]): one["settings"] for one in boards if one["settings"] is not None}
    return {"settings": dict(sorted(settings.items())), "removed": sorted(had_access - has_access)}


class FilterModule:
    """The class that Ansible looks for."""

    def filters(self):
        """Return the filters by name."""
        return {
            "raftpi_setting_names": setting_names,
            "raftpi_read_record": read_record,
            "raftpi_installed_clients": installed_clients,
            "raftpi_identity": identity,
            "raftpi_record": record,
        }
