"""A job queue in one key. Any number of workers on any boards take jobs from it.

    raftpi cluster start                 # only on a computer without a cluster
    python3 jobs.py add a.jpg b.jpg c.jpg
    python3 jobs.py work                 # in several terminals; Ctrl-C ends a worker
    raftpi get jobs

The value is a JSON object with the jobs in their order. Each has the lease of the worker that runs
it, or null while it waits. When a lease ends, its job goes to another worker. So no job is lost,
but one can run again if its worker dies or is cut off from the cluster: make that harmless.

Each change writes the whole queue. That is fine for some hundred jobs.
"""

import argparse
import signal
import sys
import time
from collections.abc import Callable
from contextlib import suppress

from raftpi.client import Client, Entry, Lease, to_json
from raftpi.errors import LeaseLost, RaftpiError, Timeout, Unavailable

KEY = "jobs"
TTL_S = 10
IDLE_S = 0.5


def run(job: str) -> None:
    """Do one job. Put your own work here, and catch its errors: they would end each worker."""
    print("running", job, flush=True)
    time.sleep(0.2)


def jobs_in(entry: Entry | None) -> dict[str, int | None]:
    return dict(entry.json()) if entry else {}


def first_job(entry: Entry | None, owners: set[int | None]) -> str | None:
    return next((job for job, owner in jobs_in(entry).items() if owner in owners), None)


def add(client: Client, names: list[str]) -> None:
    """Append the jobs that are not in the queue yet."""

    def append(entry: Entry | None) -> bytes:
        jobs = jobs_in(entry)
        return to_json(jobs | {name: None for name in names if name not in jobs})

    client.update(KEY, append)


def take(client: Client, lease: Lease) -> str | None:
    """Return the job that this worker must run, or None. It may be repeated after Timeout."""
    worker = lease.id
    # A lease never comes back, so this is still true when the write arrives.
    owners = set(jobs_in(client.get(KEY)).values())
    free = {owner for owner in owners if owner and not client.describe_lease(owner)}

    def assign(entry: Entry | None) -> bytes | Entry | None:
        lease.check()  # in a cluster that was set up again, the ids are those of other workers
        jobs, job = jobs_in(entry), first_job(entry, {None, *free})
        if job is None or worker in jobs.values():
            return entry
        return to_json(jobs | {job: worker})

    return first_job(client.update(KEY, assign), {worker})


def finish(client: Client, lease: Lease) -> None:
    """Remove the job of this worker. It may be repeated after Timeout."""

    def remove(entry: Entry | None) -> bytes:
        lease.check()
        return to_json({job: owner for job, owner in jobs_in(entry).items() if owner != lease.id})

    client.update(KEY, remove)


def repeated(
    step: Callable[[Client, Lease], str | None], client: Client, lease: Lease
) -> str | None:
    """Try a step until the cluster has confirmed it. Raises LeaseLost."""
    while True:
        lease.check()
        with suppress(Timeout, Unavailable):
            return step(client, lease)


def work(client: Client, lease: Lease) -> None:
    """Run jobs. Raises LeaseLost."""
    while True:
        job = repeated(take, client, lease)
        if job is None:
            time.sleep(IDLE_S)
        else:
            run(job)
            repeated(finish, client, lease)


def main() -> None:
    parser = argparse.ArgumentParser(description="A job queue in one key of raftpi.")
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("add", help="append jobs").add_argument("names", nargs="+")
    commands.add_parser("work", help="run jobs until Ctrl-C")
    arguments = parser.parse_args()
    with Client() as client:
        if arguments.command == "add":
            add(client, arguments.names)
            return
        # Then the lease ends with the worker, and another one gets its job immediately.
        signal.signal(signal.SIGTERM, lambda *_: sys.exit())
        while True:
            try:
                with client.lease(TTL_S) as lease:
                    work(client, lease)
            except (LeaseLost, Timeout, Unavailable) as error:
                print("trying again:", error, file=sys.stderr)


if __name__ == "__main__":
    try:
        with suppress(KeyboardInterrupt):
            main()
    except RaftpiError as error:
        print(error, file=sys.stderr)
        sys.exit(error.exit_code)
