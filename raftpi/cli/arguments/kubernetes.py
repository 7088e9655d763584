"""The arguments of the commands that run in the pods of the Helm chart."""

from argparse import REMAINDER

from raftpi.cli.parser import Commands, bare_command, whole


def add_kubernetes(commands: Commands) -> None:
    text = "run a part of the Helm chart (started by Kubernetes)"
    kubernetes = commands.add_parser(
        "kubernetes",
        help=text,
        description=text,
        epilog="example:\n  raftpi kubernetes offline fsck /var/lib/raftpi",
    )
    actions = kubernetes.add_commands("actions", "ACTION")
    text = "run the daemon of this pod, and keep the members in line with the replicas"
    bare_command(
        actions, "node", text, "raftpi kubernetes node", "raftpi.cli.commands.kubernetes:node"
    )
    text = "run the HTTP gateway of this pod"
    bare_command(
        actions, "web", text, "raftpi kubernetes web", "raftpi.cli.commands.kubernetes:web"
    )
    _add_offline(actions)
    _add_keys(actions)
    _add_backups(actions)
    text = "check the members, the gateways, a write and a read"
    bare_command(
        actions,
        "test",
        text,
        "raftpi kubernetes test",
        "raftpi.cli.commands.kubernetes_check:check",
    )


def _add_offline(actions: Commands) -> None:
    text = "run a raftpi command while the daemon of this pod is stopped"
    example = "raftpi kubernetes offline restore -"
    offline = bare_command(
        actions, "offline", text, example, "raftpi.cli.commands.kubernetes:offline"
    )
    offline.add_argument("command", metavar="COMMAND", help="restore, recover, fsck or rejoin")
    offline.add_argument("words", metavar="ARGUMENT", nargs=REMAINDER, help="its arguments")


KEYS = """\
Make the node keys, client keys and tokens that the Secrets lack, and give
access to exactly those in --access. What this command has made for others is
destroyed. No other key or token is replaced; to get a new one, delete its
Secret or entry first. A node restarts when its new node key reaches its pod,
and its clients then need the new trusted.toml.
RAFTPI_KUBERNETES_NAME names the StatefulSet, and RAFTPI_KUBERNETES_DOMAIN
begins with the namespace."""


def _add_keys(actions: Commands) -> None:
    text = "make the Secrets with node keys, client keys and tokens"
    access = (
        '{"clients": {"app": {"role": "ordinary"}},\n      "tokens": {"admin": {"role": "admin"}}}'
    )
    example = (
        "export RAFTPI_KUBERNETES_NAME=kv-raftpi\n"
        "  export RAFTPI_KUBERNETES_DOMAIN=default.svc.cluster.local\n"
        f"  raftpi kubernetes keys --replicas 3 --print --access \\\n    '{access}'"
    )
    keys = bare_command(actions, "keys", text, example, "raftpi.cli.commands.kubernetes_keys:keys")
    keys.description = KEYS
    keys.add_argument(
        "--replicas",
        type=whole,
        required=True,
        metavar="N",
        help="how many nodes the clients are told of, but at least three; 0 keeps their list",
    )
    keys.add_argument(
        "--access",
        required=True,
        metavar="JSON",
        help="the clients and tokens, each with its role, and if that is limited its rights",
    )
    keys.add_argument(
        "--print", action="store_true", help="change nothing, and print new Secrets for kubectl"
    )


def _add_backups(actions: Commands) -> None:
    text = "make a backup each day, or one now"
    example = "raftpi kubernetes backups --at 03:00 --keep 7"
    backups = bare_command(
        actions, "backups", text, example, "raftpi.cli.commands.kubernetes_backups:backups"
    )
    when = backups.add_alternatives()
    when.add_argument("--at", metavar="HH:MM", help="the time of day in UTC; run until stopped")
    when.add_argument("--now", action="store_true", help="make one backup, and end")
    backups.add_argument(
        "--keep",
        type=whole,
        metavar="N",
        help="keep N whole copies of this cluster, and delete older ones (default: keep all)",
    )
    text = "write the newest whole backup to standard output"
    example = (
        "raftpi kubernetes newest-backup > keys.new \\\n"
        "    && mv keys.new keys-$(date +%s).jsonl.gz"
    )
    newest = bare_command(
        actions, "newest-backup", text, example, "raftpi.cli.commands.kubernetes_backups:newest"
    )
    newest.add_argument("file", metavar="FILE", nargs="?", help="the name of another backup")


COMMANDS = {"kubernetes": add_kubernetes}
