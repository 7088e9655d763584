"""The action raftpi_shell: run a shell command on a board, without a module.

    raftpi_shell: {cmd: "cat > /run/example", stdin: "text"}

The start of a module takes seconds on a Pi Zero. Ansible's `raw` needs no module either, but it
ignores `environment`, mixes standard error into the output, and leaves the command in sudo's log.
The result is that of `shell`, and --check skips the task.
"""

import shlex
from typing import Any

from ansible.plugins.action import ActionBase  # type: ignore[import-not-found]

# What comes before this line is from the login scripts of the owner's account.
START = "raftpi_shell begins"
# The exit code follows. Ansible would take some codes for failures of ssh or sshpass.
END = "raftpi_shell ends with "


class ActionModule(ActionBase):  # type: ignore[misc]
    """The class that Ansible looks for."""

    _supports_check_mode = False

    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        super().run(tmp, task_vars)
        _, arguments = self.validate_argument_spec(
            {"cmd": {"type": "str", "required": True}, "stdin": {"type": "str", "default": ""}}
        )
        command, text = arguments["cmd"], shlex.quote(arguments["stdin"])
        # On standard input, the script is in no log and no list of processes.
        script = f"echo {START}; printf %s {text} | {{ {command}\n}}; echo {END}$?\n"
        shell = f"{self._compute_environment_string()} /bin/sh"
        done = self._low_level_execute_command(shell, in_data=script.encode())
        output, has_ended, code = done["stdout"].split(f"{START}\n", 1)[-1].rpartition(END)
        # Otherwise the shell has not started, or has found a mistake in the syntax.
        rc = int(code.split()[0]) if has_ended else done["rc"] or 1
        result = {
            "changed": True,
            "cmd": command,
            "rc": rc,
            "stdout": (output if has_ended else code).rstrip("\n"),
            "stderr": done["stderr"].rstrip("\r\n"),
        }
        result |= {f"{name}_lines": result[name].splitlines() for name in ("stdout", "stderr")}
        if rc:
            result |= {"failed": True, "msg": "non-zero return code"}
        return result
