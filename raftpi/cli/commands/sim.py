"""`raftpi sim`: run the production node in the simulator, with one seed or with many.

All that a run does follows from its seed, so a violation can be replayed with the printed command.
"""

import os
import sys
from dataclasses import asdict
from typing import TYPE_CHECKING

from raftpi.cli.output import draw, print_json, print_line
from raftpi.cli.output_file import write_output
from raftpi.errors import UsageError
from raftpi.verification.recording import Document, to_json
from raftpi.verification.sim.plan import SECOND_US, PlanOverrides, command_for
from raftpi.verification.sim.run import run_seed, run_seeds, shrink
from raftpi.verification.sim.trace import Verbosity

if TYPE_CHECKING:
    from argparse import Namespace

    from raftpi.verification.sim.run import RunReport

BAR_COLUMNS = 40


def sim(arguments: "Namespace") -> int:
    """Run the seeds. Return 0 if no guarantee was violated, else 1."""
    overrides = _overrides(arguments)
    if arguments.seed is None and arguments.seeds is None:
        raise UsageError("use --seed N for one run, or --seeds COUNT for many")
    if arguments.record and arguments.seed is None:
        raise UsageError("--record needs --seed N")
    if arguments.seed is not None:
        reports = [_run_one(arguments, overrides)]
    else:
        reports = _run_many(arguments, overrides)
    failed = [report for report in reports if report.failed]
    if arguments.json:
        print_json({"runs": len(reports), "failed": [_document(r, overrides) for r in failed]})
    for report in failed:
        if not arguments.json:
            print_line(f"seed {report.seed}: {report.text}")
            print_line(f"replay it with: {command_for(report.seed, overrides)}")
        if arguments.shrink:
            _shrink(report, overrides, is_json=arguments.json)
    return 1 if failed else 0


def _overrides(arguments: "Namespace") -> PlanOverrides:
    kinds = (arguments.without or "").replace(",", " ").split()
    return PlanOverrides(
        without=tuple(sorted(kinds)),
        boards=arguments.boards or 0,
        clients=arguments.clients or 0,
        faults_us=round((arguments.faults or 0) * SECOND_US),
        coordination=arguments.coordination,
        recovery=arguments.recovery,
        progress=arguments.progress,
        compare=arguments.compare,
    )


def _run_one(arguments: "Namespace", overrides: PlanOverrides) -> "RunReport":
    verbosity = Verbosity.ALL if arguments.verbose else Verbosity.EVENTS
    has_trace = not (arguments.json or arguments.quiet)
    recordings: list[Document] = []
    report = run_seed(
        arguments.seed,
        overrides,
        on_line=_print_trace if has_trace else None,
        verbosity=verbosity,
        on_recording=recordings.append if arguments.record else None,
    )
    if not (report.failed or arguments.json):
        print_line(f"seed {report.seed}: no violation")
    if not arguments.json:
        print_line(
            f"{report.virtual_us / SECOND_US:.1f} simulated seconds, {report.event_count} events, "
            f"{report.operation_count} operations, {report.committed_count} entries committed; "
            f"trace {report.digest}"
        )
    for recording in recordings:
        title = command_for(report.seed, overrides)
        _save(recording | {"title": title}, arguments)
    return report


def _save(recording: Document, arguments: "Namespace") -> None:
    write_output(arguments.record, to_json(recording))
    if not arguments.json:
        steps, omitted = f"{len(recording['steps'])} steps", recording["omitted"]
        print_line(
            f"recorded the last {steps} in {arguments.record}, without the first {omitted}"
            if omitted
            else f"recorded {steps} in {arguments.record}"
        )


def _print_trace(line: str) -> None:
    sys.stdout.write(line + "\n")


def _run_many(arguments: "Namespace", overrides: PlanOverrides) -> list["RunReport"]:
    """Run many seeds in parallel, with a progress bar on a terminal."""
    seeds = range(arguments.first, arguments.first + arguments.seeds)
    jobs = arguments.jobs or os.cpu_count() or 1
    reports: list[RunReport] = []
    failed_count = 0
    try:
        for report in run_seeds(seeds, overrides, jobs=jobs):
            reports.append(report)
            failed_count += report.failed
            _draw_bar(len(reports), len(seeds), failed_count)
    finally:
        _end_bar()
    reports.sort(key=lambda report: report.seed)
    if not arguments.json:
        virtual_us = sum(report.virtual_us for report in reports)
        print_line(
            f"{len(reports)} seeds from {arguments.first}, {virtual_us / SECOND_US:.1f} simulated "
            f"seconds, {sum(report.event_count for report in reports)} events, "
            f"{sum(report.operation_count for report in reports)} operations: "
            f"{failed_count or 'no'} violation{'' if failed_count == 1 else 's'}"
        )
    return reports


def _draw_bar(done: int, total: int, failed_count: int) -> None:
    if sys.stderr.isatty():
        filled = BAR_COLUMNS * done // total
        bar = "#" * filled + "." * (BAR_COLUMNS - filled)
        draw(sys.stderr, f"\r[{bar}] {done}/{total}, failed: {failed_count} ")


def _end_bar() -> None:
    if sys.stderr.isatty():
        sys.stderr.write("\n")


def _shrink(report: "RunReport", overrides: PlanOverrides, *, is_json: bool) -> None:
    shrunk = shrink(report, overrides)
    if is_json:
        print_json({"shrunk": _document(shrunk.report, shrunk.overrides)})
        return
    print_line(f"reduced in {shrunk.run_count} runs: {shrunk.report.text}")
    print_line(f"replay it with: {command_for(report.seed, shrunk.overrides)}")


def _document(report: "RunReport", overrides: PlanOverrides) -> dict[str, object]:
    return {**asdict(report), "command": command_for(report.seed, overrides)}
