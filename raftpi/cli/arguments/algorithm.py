"""The arguments of the commands that test the algorithm."""

from raftpi.cli.parser import Commands, bare_command, seconds, whole

SIM_EXAMPLE = (
    "raftpi sim --seed 1\n"
    "  raftpi sim --seed 1 --record run.json\n"
    "  raftpi sim --seeds 1000\n"
    "  raftpi sim --seeds 100 --shrink\n"
    "  raftpi sim --seeds 100 --coordination"
)


def add_sim(commands: Commands) -> None:
    text = "check Raft's guarantees in simulations with random faults"
    sim = bare_command(commands, "sim", text, SIM_EXAMPLE, "raftpi.cli.commands.sim:sim")
    which = sim.add_alternatives()
    which.add_argument("--seed", type=whole, metavar="N", help="run this seed and print its trace")
    which.add_argument("--seeds", type=whole, metavar="COUNT", help="run many seeds in parallel")
    output = sim.add_alternatives()
    output.add_argument(
        "--verbose", action="store_true", help="also print every message and request"
    )
    output.add_argument("--quiet", action="store_true", help="print only the result, no trace")
    sim.add_argument(
        "--from",
        dest="first",
        type=whole,
        default=0,
        metavar="N",
        help="first seed of --seeds (default: 0)",
    )
    sim.add_argument(
        "--jobs",
        type=whole,
        metavar="J",
        help="number of parallel runs (default: one per CPU core)",
    )
    sim.add_argument(
        "--shrink", action="store_true", help="reduce a failing run to the faults that it needs"
    )
    sim.add_argument(
        "--coordination",
        action="store_true",
        help="let the clients use watches, leases, locks and transactions",
    )
    sim.add_argument(
        "--recovery",
        action="store_true",
        help="the same, while an operator restores backups and recovers the cluster",
    )
    sim.add_argument(
        "--progress",
        action="store_true",
        help="check that followers catch up and watches continue, with narrow links and slow nodes",
    )
    sim.add_argument(
        "--compare",
        action="store_true",
        help="check that comparing the replicas finds a flipped bit, and raises no false alarm",
    )
    sim.add_argument(
        "--without",
        metavar="KINDS",
        help="kinds of faults to leave out, separated by commas, like power,loss",
    )
    seed = "(default: depends on the seed)"
    sim.add_argument("--boards", type=whole, metavar="N", help=f"number of nodes {seed}")
    sim.add_argument("--clients", type=whole, metavar="N", help=f"number of clients {seed}")
    sim.add_argument(
        "--faults", type=seconds, metavar="SECONDS", help=f"how long faults are injected {seed}"
    )
    sim.add_argument(
        "--record",
        metavar="FILE",
        help="save the run of --seed, to show it step by step (docs/FORMAT.md#recordings)",
    )
    sim.add_argument("--json", action="store_true", help="print JSON")


SEARCH_EXAMPLE = (
    "raftpi search                                  list all scenarios\n"
    "  raftpi search quick\n"
    "  raftpi search growth --record fault.json\n"
    "  raftpi search --walk 1 2 3 --steps 100000"
)


def add_search(commands: Commands) -> None:
    text = "check Raft's guarantees in all possible orders of events"
    search = bare_command(
        commands, "search", text, SEARCH_EXAMPLE, "raftpi.cli.commands.search:search"
    )
    search.add_argument(
        "names",
        metavar="NAME",
        nargs="*",
        help="a scenario, or quick or large for all of that size (default: list them)",
    )
    search.add_argument(
        "--limit",
        type=whole,
        default=0,
        metavar="STATES",
        help="stop after about this number of states",
    )
    search.add_argument(
        "--walk",
        type=whole,
        nargs="+",
        metavar="SEED",
        help="choose the events at random, once for each seed (default scenario: anything)",
    )
    search.add_argument(
        "--steps",
        type=whole,
        default=100_000,
        metavar="N",
        help="number of events for each seed of --walk (default: 100000)",
    )
    search.add_argument(
        "--record", metavar="FILE", help="save the events that led to a violation, as JSON"
    )


COMMANDS = {"sim": add_sim, "search": add_search}
