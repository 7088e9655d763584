"""The module raftpi_file: write a short text file, and create its directory.

    raftpi_file: {dest: /etc/example.conf, content: "text", mode: "0644", owner: "root:root"}

Without `content` it sets only owner and mode, and with `absent: true` it deletes the file.
It needs one ssh call, where `copy` and `template` need seven, and each is slow on a Pi Zero.
It supports --check and --diff. Use `copy` for secrets, because arguments appear in the journal.
"""

import os
from contextlib import suppress
from pathlib import Path

from ansible.module_utils.basic import AnsibleModule


def write(module: AnsibleModule, path: Path, content: bytes) -> None:
    """Replace the file. After a power cut it has either its old or its new content."""
    os.umask(0o022)
    path.parent.mkdir(parents=True, exist_ok=True)
    partial = path.with_name(f".{path.name}.part")
    with partial.open("wb") as file:
        os.fchmod(file.fileno(), int(module.params["mode"], 8))
        file.write(content)
        file.flush()
        os.fsync(file.fileno())
    partial.replace(path)
    sync_names(path)


def sync_names(path: Path) -> None:
    """Make a rename or deletion durable, and the directories that lead to it.

    Other boards act on it next: for example, they use a key that this one now trusts.
    """
    device = path.parent.stat().st_dev
    for directory in path.parents:
        if directory.stat().st_dev != device:
            break
        descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
        try:
            os.fsync(descriptor)
        finally:
            os.close(descriptor)


def main() -> None:
    """Give the file its content, owner and mode, and report what differed."""
    module = AnsibleModule(
        argument_spec={
            "dest": {"type": "path", "required": True},
            "content": {"type": "str"},
            "mode": {"type": "str", "default": "0644"},
            "owner": {"type": "str", "default": f"{os.geteuid()}:{os.getegid()}"},
            "absent": {"type": "bool", "default": False},
        },
        supports_check_mode=True,
    )
    dest, text = module.params["dest"], module.params["content"]
    path, changed, old = Path(dest), False, None
    with suppress(OSError):  # a file that cannot be read is written again
        old = path.read_bytes()
    try:
        if module.params["absent"]:
            changed = os.path.lexists(path)
            if changed and not module.check_mode:
                path.unlink()
                sync_names(path)
            was, becomes = ({"path": dest, "state": state} for state in ("file", "absent"))
            module.exit_json(changed=changed, diff={"before": was, "after": becomes})
        if text is not None:
            changed = old != text.encode()
            if changed and not module.check_mode:
                write(module, path, text.encode())
    except OSError as error:
        module.fail_json(msg=f"cannot write {dest}: {error.strerror}")
    # The user raftpi can make links in the directory of its keys.
    if not path.is_symlink():
        user, group = module.params["owner"].split(":")
        changed = module.set_owner_if_different(dest, user, changed)
        changed = module.set_group_if_different(dest, group, changed)
        changed = module.set_mode_if_different(dest, module.params["mode"], changed)
    if text is None:  # it may be a private key
        module.exit_json(changed=changed)
    before = (old or b"").decode(errors="replace")
    diff = {"before_header": dest, "before": before, "after_header": dest, "after": text}
    module.exit_json(changed=changed, diff=diff)


if __name__ == "__main__":
    main()
