"""The node whose data directory is replaced, and the commands that messages name for it."""

from dataclasses import dataclass

from raftpi.system.paths import quoted

UNIT = "raftpi"


@dataclass(frozen=True, slots=True, kw_only=True)
class Target:
    """A node and the path of its data directory.

    `local_directory` is the directory of a cluster on this computer, or "" on a board. In a pod
    of the Helm chart, a supervisor starts the daemon, and lets it join a new cluster.
    """

    node_id: int
    name: str
    data: str
    local_directory: str = ""
    is_in_pod: bool = False

    @property
    def program(self) -> str:
        """What precedes `recover`, `restore` or `rejoin` on a board or in a pod."""
        return "raftpi kubernetes offline" if self.is_in_pod else "sudo raftpi"

    @property
    def stop_advice(self) -> str:
        """What to do if the daemon uses the data directory."""
        if self.is_in_pod:
            return f"In a pod, begin the command with `{self.program}`"
        return f"To stop it, run `{self.stop_command}`"

    @property
    def start_command(self) -> str:
        """The command that starts the daemon."""
        if self.local_directory:
            return f"raftpi cluster start {self.node_id} --dir {quoted(self.local_directory)}"
        return f"sudo systemctl start {UNIT}"

    @property
    def stop_command(self) -> str:
        """The command that stops the daemon."""
        if self.local_directory:
            return f"raftpi cluster stop {self.node_id} --dir {quoted(self.local_directory)}"
        return f"sudo systemctl stop {UNIT}"

    @property
    def log_command(self) -> str:
        """The command that shows why the daemon does not start."""
        if self.local_directory:
            return f"raftpi cluster logs {self.node_id} --dir {quoted(self.local_directory)}"
        return f"journalctl -u {UNIT} -n 20"

    def join_command(self, node_id: int) -> str:
        """Return the command with which another node joins a new cluster of this one."""
        if self.local_directory:
            return f"raftpi rejoin {node_id} --dir {quoted(self.local_directory)} --force --start"
        return f"{self.program} rejoin --force" + ("" if self.is_in_pod else " --start")
