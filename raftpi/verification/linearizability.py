"""Check whether one order of all operations explains what clients saw (linearizability).

`check` does it key by key, which is sound (Herlihy and Wing 1990, theorem 1: locality). For each
key `Search` looks for such an order. Then the revisions that came with the answers are compared:
all of them are indexes of one log, so they must agree with each other and with time.

At most 10 clients should use a key at the same time, and each write should have a unique value.
The time of the search grows exponentially with the number of concurrent operations.
"""

from collections import Counter
from collections.abc import Generator, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from enum import Enum

BUDGET_STEPS = 500_000
# `check_in_parts` pauses after this many steps, which take some milliseconds.
PART_STEPS = 100
SHOWN_OPERATIONS = 24


class OperationKind(Enum):
    GET = "get"
    PUT = "put"
    DELETE = "delete"
    CAS = "cas"


@dataclass(frozen=True, slots=True, kw_only=True)
class OperationOutcome:
    """The answer that a client received.

    `done`: the get found the key, or the put, delete or swap took effect. `value` is what a get
    found, and `revision` the log index that came with the answer, 0 if there was none.
    """

    done: bool
    value: bytes | None = None
    revision: int = 0


@dataclass(frozen=True, slots=True, kw_only=True)
class Operation:
    """One call of one client. All times are from one clock.

    `inputs` are (value,) for a put, (expected value or None, new value) for a swap, and () for the
    others. `output` and `returned_at` are None if the outcome is unknown. Such an operation may
    have taken effect at any time after `called_at`, or never.
    """

    client: int
    key: bytes
    kind: OperationKind
    inputs: tuple[bytes | None, ...] = ()
    output: OperationOutcome | None = None
    called_at: float
    returned_at: float | None = None

    def __post_init__(self) -> None:
        if len(self.inputs) != _INPUT_COUNTS[self.kind]:
            raise ValueError(f"a {self.kind.value} does not take {len(self.inputs)} inputs")
        if (self.output is None) != (self.returned_at is None):
            raise ValueError("an operation must have both an outcome and a return time, or neither")
        if self.returned_at is not None and self.returned_at < self.called_at:
            raise ValueError("an operation cannot return before it was called")
        if self.output is not None:
            found = self.kind is OperationKind.GET and self.output.done
            if found != (self.output.value is not None):
                raise ValueError(
                    "a get that found its key must have a value, and nothing else may have one"
                )

    def text(self) -> str:
        """Return one line that describes the operation and its outcome."""
        until = "…" if self.returned_at is None else f"{self.returned_at:.6f}"
        arguments = " ".join(["(none)" if i is None else _short(i) for i in self.inputs])
        call = f"{self.kind.value} {_short(self.key)}{' ' if arguments else ''}{arguments}"
        when = f"[{self.called_at:.6f} … {until}]"
        return f"{when} client {self.client}: {call} -> {self._outcome()}"

    def _outcome(self) -> str:
        if self.output is None:
            return "unknown"
        revision = f" @{self.output.revision}" if self.output.revision else ""
        if not self.output.done:
            return _NOT_DONE[self.kind] + revision
        if self.output.value is not None:
            return _short(self.output.value) + revision
        return "done" + revision


_INPUT_COUNTS = {
    OperationKind.GET: 0,
    OperationKind.PUT: 1,
    OperationKind.DELETE: 0,
    OperationKind.CAS: 2,
}
_NOT_DONE = {
    OperationKind.GET: "absent",
    OperationKind.PUT: "not done",
    OperationKind.DELETE: "absent",
    OperationKind.CAS: "not swapped",
}
_SHORT_BYTES = 40


def _short(data: bytes) -> str:
    if len(data) <= _SHORT_BYTES:
        return repr(data)[1:]
    return f"{repr(data[:_SHORT_BYTES])[1:]}… ({len(data)} bytes)"


class SearchResult(Enum):
    """The result of a search. UNDECIDED means that it was stopped, which must fail a test."""

    LINEARIZABLE = "linearizable"
    VIOLATION = "violation"
    UNDECIDED = "undecided"


# The operations that contradict each other, and a sentence about them.
Contradiction = tuple[tuple[Operation, ...], str]


@dataclass(frozen=True, slots=True, kw_only=True)
class LinearizabilityReport:
    """The result for a history. Only LINEARIZABLE may let a test pass.

    `key` is the first key with a violation, or else the first undecided one. `operations` is the
    shortest history of that key that shows the problem, and `text` describes it. `step_count` is
    the number of states searched, over all keys.
    """

    verdict: SearchResult
    key: bytes | None = None
    operations: tuple[Operation, ...] = ()
    text: str = ""
    operation_count: int
    step_count: int


def check(
    operations: Iterable[Operation], budget_steps: int = BUDGET_STEPS
) -> LinearizabilityReport:
    """Check the operations of clients on keys that did not exist at first.

    `budget_steps` limits the search for each key. A key that needs more is UNDECIDED, unless its
    revisions or another key show a violation. The same history always has the same report.
    """
    *_, report = check_in_parts(operations, budget_steps)
    assert report is not None
    return report


def check_in_parts(
    operations: Iterable[Operation], budget_steps: int = BUDGET_STEPS
) -> Iterator[LinearizabilityReport | None]:
    """Do the same as `check`, but yield None now and then, and the report at the end.

    So an event loop can do other work in between.
    """
    by_key: dict[bytes, list[Operation]] = {}
    operation_count = 0
    for operation in operations:
        by_key.setdefault(operation.key, []).append(operation)
        operation_count += 1
    step_count = 0
    undecided: bytes | None = None
    for key in sorted(by_key):
        search = Search(by_key[key])
        verdict = yield from search.run(budget_steps)
        step_count += search.step_count
        found = None
        if verdict is SearchResult.VIOLATION:
            found = yield from _shortest_violation(by_key[key], budget_steps)
        else:
            found = revision_contradiction(by_key[key])
        if found is not None:
            yield LinearizabilityReport(
                verdict=SearchResult.VIOLATION,
                key=key,
                operations=found[0],
                text=_text(key, found[0], found[1]),
                operation_count=operation_count,
                step_count=step_count,
            )
            return
        if verdict is SearchResult.UNDECIDED and undecided is None:
            undecided = key
    if undecided is None:
        yield LinearizabilityReport(
            verdict=SearchResult.LINEARIZABLE,
            operation_count=operation_count,
            step_count=step_count,
        )
        return
    sentence = f"undecided after {budget_steps} steps: too many operations overlap"
    yield LinearizabilityReport(
        verdict=SearchResult.UNDECIDED,
        key=undecided,
        operations=tuple(by_key[undecided]),
        text=_text(undecided, tuple(by_key[undecided]), sentence),
        operation_count=operation_count,
        step_count=step_count,
    )


def history_until(operations: Iterable[Operation], moment: float) -> list[Operation]:
    """Return the history at a moment: operations that had not returned have no outcome yet."""
    return [
        o
        if o.returned_at is not None and o.returned_at <= moment
        else replace(o, output=None, returned_at=None)
        for o in operations
        if o.called_at <= moment
    ]


def _shortest_violation(
    operations: list[Operation], budget_steps: int
) -> Generator[None, None, Contradiction]:
    """Return the shortest beginning of the history that is a violation, and a sentence about it.

    Bisection finds it, because a longer history of a violation is a violation too.
    """
    moments = sorted({o.returned_at for o in operations if o.returned_at is not None})
    low, high = 0, len(moments) - 1
    while low < high:
        middle = (low + high) // 2
        search = Search(history_until(operations, moments[middle]))
        verdict = yield from search.run(budget_steps)
        # Treat an undecided history as good, because a longer one shows the violation too.
        if verdict is SearchResult.VIOLATION:
            high = middle
        else:
            low = middle + 1
    shortest = history_until(operations, moments[high])
    last = [o for o in shortest if o.returned_at == moments[high]]
    sentence = "no order of these operations explains " + " or ".join(o.text() for o in last)
    return tuple(shortest), sentence


def _text(key: bytes, operations: tuple[Operation, ...], sentence: str) -> str:
    """Return the sentence and the operations in the order of their calls, only the last if many."""
    ordered = sorted(operations, key=lambda operation: operation.called_at)
    shown = ordered[-SHOWN_OPERATIONS:]
    lines = [f"key {key!r}: {sentence}"]
    if len(shown) < len(ordered):
        lines.append(f"  … {len(ordered) - len(shown)} earlier operations are not shown …")
    lines.extend(f"  {operation.text()}" for operation in shown)
    return "\n".join(lines)


# --- one key as a register ------------------------------------------------------------------

# Numbers with a special meaning: the key does not exist; no condition, or no change; any value that
# no operation requires, because all of these are equivalent.
ABSENT = 0
ANY = -1
UNNAMED = -2


@dataclass(frozen=True, slots=True, kw_only=True)
class RegisterStep:
    """What an operation requires of the value of its key and does to it, with values as numbers.

    It is possible if the value is `equals` and is not `differs` (ANY: no such condition).
    Afterwards the value is `becomes` (ANY: unchanged).
    """

    equals: int
    differs: int
    becomes: int

    def fits(self, value: int) -> bool:
        """Return whether the operation can have had its outcome if the key has this value."""
        return self.equals in (ANY, value) and self.differs != value

    def depends_on_value(self) -> bool:
        """Return whether the value decides if the operation is possible."""
        return self.equals != ANY or self.differs != ANY


class ValueNumbers:
    """Numbers for the values of one key, because comparing numbers is fast."""

    def __init__(self) -> None:
        self._numbers: dict[bytes, int] = {}

    def number(self, value: bytes | None) -> int:
        """Return the number of a value, which is ABSENT for None."""
        if value is None:
            return ABSENT
        return self._numbers.setdefault(value, len(self._numbers) + 1)


def steps_of(operations: Sequence[Operation]) -> list[RegisterStep]:
    """Return the steps of operations on one key. Raises ValueError for an impossible outcome."""
    values = ValueNumbers()
    steps = [_step(operation, values) for operation in operations]
    required = {ABSENT, ANY}
    for step in steps:
        required.add(step.equals)
        required.add(step.differs)
    return [s if s.becomes in required else replace(s, becomes=UNNAMED) for s in steps]


def _step(operation: Operation, values: ValueNumbers) -> RegisterStep:
    output = operation.output
    failed = output is not None and not output.done
    if operation.kind is OperationKind.GET:
        seen = ANY if output is None else values.number(output.value)
        return RegisterStep(equals=seen, differs=ANY, becomes=ANY)
    if operation.kind is OperationKind.PUT:
        if failed:
            raise ValueError(
                f"a put always succeeds, so this outcome is impossible: {operation.text()}"
            )
        return RegisterStep(equals=ANY, differs=ANY, becomes=values.number(operation.inputs[0]))
    if operation.kind is OperationKind.DELETE:
        if failed:
            return RegisterStep(equals=ABSENT, differs=ANY, becomes=ANY)
        return RegisterStep(equals=ANY, differs=ABSENT, becomes=ABSENT)
    expected, value = (values.number(i) for i in operation.inputs)
    if failed:
        return RegisterStep(equals=ANY, differs=expected, becomes=ANY)
    return RegisterStep(equals=expected, differs=ANY, becomes=value)


# --- the search for an order ----------------------------------------------------------------

# The state of a search: (base, taken, used, value, unseen). The operations that returned are sorted
# by their calls. All before `base` are taken, and those whose bit is set in `taken`, counted from
# `base`. Of the operations of unknown outcome, those are taken whose bit is set in `used`. `value`
# is the current value. `unseen` is True if an operation of unknown outcome wrote it and no
# operation has depended on it yet.
State = tuple[int, int, int, int, bool]

# A state in which no operation is left that is possible and changes nothing, the numbers of the
# operations of which one must be next, and the time when the first of these returned.
SettledState = tuple[State, list[int], float]

FOREVER = float("inf")


class Search:
    """A search for an order of the operations on one key, which does not exist at first.

    An operation precedes another if it returned before the other was called. If both happened at
    the same moment, they overlap. The algorithm is that of Wing and Gong, "Testing and Verifying
    Concurrent Objects" (1993), with the memory of visited states of Lowe, "Testing for
    linearizability" (2017). Without three additions, each operation of unknown outcome would double
    the search, because it never returns:

    - An operation that is possible and changes nothing is taken at once. If there is an order from
      here, there is also one that begins with this operation, because it does not affect others.
    - An operation of unknown outcome is taken only if it changes the value and the next operation
      depends on that value. Proof: among the orders that explain the answers, take one with the
      fewest operations of unknown outcome. Suppose that one of them comes last, changes nothing, or
      is followed by an operation that does not depend on the value. Then the order without it
      explains the answers too, with fewer operations. (If the next operation is a delete of unknown
      outcome, and the key is now absent, leave out both.)
    - Of equal operations of unknown outcome, the one that was called first is taken first.
    """

    def __init__(self, operations: list[Operation]) -> None:
        ordered = sorted(operations, key=lambda operation: operation.called_at)
        self._steps: list[RegisterStep] = []
        self._called: list[float] = []
        self._returned: list[float] = []
        self._unknown: list[RegisterStep] = []
        self._unknown_called: list[float] = []
        for operation, step in zip(ordered, steps_of(ordered), strict=True):
            if operation.returned_at is not None:
                self._steps.append(step)
                self._called.append(operation.called_at)
                self._returned.append(operation.returned_at)
            elif step.becomes != ANY:
                self._unknown.append(step)
                self._unknown_called.append(operation.called_at)
        self.step_count = 0

    def run(self, budget_steps: int) -> Generator[None, None, SearchResult]:
        """Search for an order. Return UNDECIDED after `budget_steps` states."""
        self.step_count = 0
        seen: set[State] = set()
        stack: list[Iterator[SettledState]] = [
            iter([self._take_harmless((0, 0, 0, ABSENT, False))])
        ]
        while stack:
            settled = next(stack[-1], None)
            if settled is None:
                stack.pop()
                continue
            state = settled[0]
            if state[0] == len(self._steps):
                return SearchResult.LINEARIZABLE
            if state in seen:
                continue
            if self.step_count >= budget_steps:
                return SearchResult.UNDECIDED
            self.step_count += 1
            if self.step_count % PART_STEPS == 0:
                yield
            seen.add(state)
            stack.append(self._next_states(settled))
        return SearchResult.VIOLATION

    def _take_harmless(self, state: State) -> SettledState:
        """Take all operations that are possible and change nothing.

        One pass is enough. An operation that was called later than another one returned also
        returned later, so taking it does not allow earlier operations.
        """
        base, taken, used, value, unseen = state
        steps, called, returned = self._steps, self._called, self._returned
        first_return = FOREVER
        candidates: list[int] = []
        number = base
        while number < len(steps) and called[number] <= first_return:
            if not taken >> (number - base) & 1:
                step = steps[number]
                if step.becomes == ANY and step.fits(value):
                    taken |= 1 << (number - base)
                    unseen = False
                else:
                    candidates.append(number)
                    first_return = min(first_return, returned[number])
            number += 1
        while taken & 1:
            taken >>= 1
            base += 1
        return (base, taken, used, value, unseen), candidates, first_return

    def _next_states(self, settled: SettledState) -> Iterator[SettledState]:
        """Yield the state after each operation that can be next, the most likely one first."""
        (base, taken, used, value, unseen), candidates, first_return = settled
        candidates.sort(key=self._returned.__getitem__)
        for number in candidates:
            step = self._steps[number]
            if (
                step.becomes == ANY
                or not step.fits(value)
                or (unseen and not step.depends_on_value())
            ):
                continue
            now_taken = taken | 1 << (number - base)
            yield self._take_harmless((base, now_taken, used, step.becomes, False))
        tried: set[RegisterStep] = set()
        for number, step in enumerate(self._unknown):
            if self._unknown_called[number] > first_return:
                break
            if used >> number & 1 or step in tried:
                continue
            tried.add(step)
            if not step.fits(value) or step.becomes == value or (unseen and step.equals == ANY):
                continue
            yield self._take_harmless((base, taken, used | 1 << number, step.becomes, True))


# --- revisions ------------------------------------------------------------------------------


def revision_contradiction(operations: list[Operation]) -> Contradiction | None:
    """Return the first contradiction among the revisions of one key, or None.

    Each revision has one write and one value. A value that was written once has one revision. An
    operation sees at least the revision that was seen before it was called, and a write gets a
    higher one. Operations without a revision are ignored.
    """
    with_revision = [o for o in operations if o.output is not None and o.output.revision > 0]
    with_revision.sort(key=lambda operation: operation.called_at)
    return (
        _written_twice(with_revision)
        or _one_revision_two_values(with_revision)
        or _one_write_two_revisions(with_revision, operations)
        or _against_time(with_revision)
    )


def _revision(operation: Operation) -> int:
    return 0 if operation.output is None else operation.output.revision


def _writes(operation: Operation) -> bool:
    return (
        operation.kind is not OperationKind.GET
        and operation.output is not None
        and operation.output.done
    )


def _written_value(operation: Operation) -> bytes | None:
    """Return the value that an operation writes, None for a delete and for a get."""
    return operation.inputs[-1] if operation.inputs else None


def _revision_and_value(operation: Operation) -> tuple[int, bytes | None] | None:
    """Return the revision and the value that belong together according to this operation."""
    if operation.output is not None and operation.kind is OperationKind.GET:
        return operation.output.revision, operation.output.value
    return (_revision(operation), _written_value(operation)) if _writes(operation) else None


def _written_twice(with_revision: list[Operation]) -> Contradiction | None:
    writers: dict[int, Operation] = {}
    for operation in filter(_writes, with_revision):
        earlier = writers.setdefault(_revision(operation), operation)
        if earlier is not operation:
            return (earlier, operation), "two writes have the same revision"
    return None


def _one_revision_two_values(with_revision: list[Operation]) -> Contradiction | None:
    shown: dict[int, tuple[bytes | None, Operation]] = {}
    for operation in with_revision:
        found = _revision_and_value(operation)
        if found is None:
            continue
        value, earlier = shown.setdefault(found[0], (found[1], operation))
        if value != found[1]:
            return (earlier, operation), "one revision has two values"
    return None


def _one_write_two_revisions(
    with_revision: list[Operation], operations: list[Operation]
) -> Contradiction | None:
    writers = Counter(_written_value(o) for o in operations if o.output is None or o.output.done)
    shown: dict[bytes, tuple[int, Operation]] = {}
    for operation in with_revision:
        found = _revision_and_value(operation)
        if found is None or found[1] is None or writers[found[1]] != 1:
            continue
        revision, earlier = shown.setdefault(found[1], (found[0], operation))
        if revision != found[0]:
            return (earlier, operation), "a value that was written once has two revisions"
    return None


def _against_time(with_revision: list[Operation]) -> Contradiction | None:
    """Go through the calls in order and compare each with the highest revision that had returned.

    An operation returns no earlier than it is called, so `ends` never becomes empty.
    """
    ends = [
        (FOREVER if o.returned_at is None else o.returned_at, n)
        for n, o in enumerate(with_revision)
    ]
    ends.sort(reverse=True)
    highest: Operation | None = None
    for operation in with_revision:
        while ends[-1][0] < operation.called_at:
            returned = with_revision[ends.pop()[1]]
            if highest is None or _revision(returned) > _revision(highest):
                highest = returned
        if highest is not None:
            if _revision(operation) < _revision(highest):
                return (highest, operation), "a later operation has a lower revision"
            if _revision(operation) == _revision(highest) and _writes(operation):
                return (highest, operation), "a write has a revision that was seen before it"
    return None
