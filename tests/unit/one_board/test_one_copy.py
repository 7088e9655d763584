"""Under any faults, no two boards have the unit or the address, and the service comes back."""

import pytest

from raftpi.one_board.entries import Entry
from raftpi.one_board.rules import placement
from tests.support.soak import soak_except, soak_size
from tests.unit.one_board.rig import Rig, RigBoard

ENTRIES = (
    Entry("broker", "broker.service", address="192.168.1.50", check="true", stop_s=1),
    Entry("heater", "heater.service", stop_s=2, prefer="pi2"),
    Entry("dns", address="192.168.1.53", check="true"),
    Entry("broker", "broker.service", address="192.168.1.50"),
)
# The most that docs/RAFT.md allows.
DRIFT_PPM = 50_000
FAULT_COUNT = 14
QUICK_SEED_COUNT = 4
SEED_COUNT = 16


def inject(rig):
    """Begin a random fault, mostly on the board that has the service. Each ends by itself."""
    rng = rig.rng
    board = rng.pick(rig.boards)
    if rng.happens(0.7):
        board = rig.serving() or board
    lasts_s = rng.pick((3, 12, 40)) * rng.random()
    board.service.stop_takes_s = rng.pick((0.2, None, None))
    board.service.fails_after_s = rng.pick((None, None, None, 0.5, 12))
    board.service.queued_s = rng.pick((0, 0, 0, 8))
    board.service.passes_check = rng.happens(0.9)
    board.pause_probability = rng.pick((0, 0, 0.02, 0.1))
    fault = rng.pick(("power", "kill", "pause", "link", "link", "majority", "term", "crash"))
    if fault == "power":
        board.cut_power()
        rig.after(lasts_s, board.power_on)
    elif fault == "kill":
        board.kill()
    elif fault == "pause":
        board.pause(lasts_s)
    elif fault == "term":
        board.terminate()
    elif fault == "crash" and board.unit is not None:
        board.unit.crash()
    else:
        for lost in rig.boards if fault == "majority" else [board]:
            lost.disconnect(keeps_carrier=rng.happens(0.5))
            rig.after(lasts_s, lost.connect)


def wish(rig):
    """Let the owner stop, start or move the service, or do nothing."""
    if rig.is_stopped and rig.rng.happens(0.5):
        rig.start_service()
    elif rig.rng.happens(0.1):
        rig.stop_service()
    elif rig.rng.happens(0.3):
        rig.ask_for_move(rig.rng.pick(rig.boards))
        rig.run(0.2 * rig.rng.random())


@pytest.fixture(autouse=True)
def quick_returns(monkeypatch):
    """Let the preferred board take the service back among the faults of a short run."""
    monkeypatch.setattr(placement, "STEADY_STANDBY_US", 3_000_000)
    monkeypatch.setattr(placement, "AFTER_FAILURE_US", 3_000_000)


def run_with_faults(seed):
    timing = "wired" if seed % 3 == 0 else "wifi"
    rig = Rig(ENTRIES[seed % len(ENTRIES)], timing, seed, DRIFT_PPM).start()
    rig.settle()
    for _ in range(FAULT_COUNT):
        wish(rig)
        inject(rig)
        rig.run(rig.rng.pick((2, 15, 40)) * rig.rng.random())
    for board in rig.boards:
        board.service = type(board.service)()
        board.pause_probability = 0
    rig.start_service()
    rig.run(40)
    rig.settle()
    return rig


@pytest.mark.parametrize("seed", soak_except(range(QUICK_SEED_COUNT), range(SEED_COUNT)))
def test_there_is_never_a_second_copy(seed):
    assert len(run_with_faults(seed).starts) > 1


@pytest.mark.soak
@pytest.mark.limit_s(0)
@pytest.mark.parametrize("first", range(4))
def test_there_is_never_a_second_copy_with_further_seeds(first):
    for seed in range(soak_size(20, full=1000)):
        run_with_faults(1000 * (first + 1) + seed)


@pytest.mark.parametrize("entry", ENTRIES, ids=range(len(ENTRIES)))
@pytest.mark.parametrize("fault", ["pause", "partition", "terminate"])
def test_a_unit_that_ignores_sigterm_is_gone_before_the_next_begins(entry, fault):
    rig = Rig(entry, "wired", drift_ppm=DRIFT_PPM).start()
    holder = rig.settle()
    holder.service.stop_takes_s = None
    if fault == "pause":
        holder.pause(100)
    elif fault == "partition":
        holder.disconnect(keeps_carrier=True)
    else:
        holder.terminate()
    rig.until(lambda: rig.serving() not in (None, holder), 40)
    assert not holder.has_anything()
    assert any("killed by its timer" in line for line in rig.lines) == (fault == "pause")


@pytest.mark.parametrize("entry", ENTRIES, ids=range(len(ENTRIES)))
def test_a_holder_that_sets_its_first_timer_too_late_starts_nothing(entry, monkeypatch):
    """No timer runs during this pause, and the signal of the late one needs a moment."""
    rig = Rig(entry, "wired").start()
    set_timer = RigBoard.set
    paused = []

    def pause_and_set(board, at_us):
        if not paused:
            paused.append(board)
            board.pause(40)
            rig.until(lambda: not board.machine.is_paused, 60)
        set_timer(board, at_us)

    monkeypatch.setattr(RigBoard, "set", pause_and_set)
    rig.until(lambda: paused, 100)
    rig.run(1)
    assert rig.serving() not in (None, *paused)
    assert [board for _, board in rig.starts] == [rig.serving()]
