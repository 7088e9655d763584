"""The playground reads any recording, or refuses it with a message for users.

Its reader is the only one in the product. It is JavaScript, so these tests need node.
"""

import json
import subprocess
import time
from itertools import count
from random import Random

import pytest

from tests import ROOT
from tests.correctness.fuzz.generator import altered_json
from tests.correctness.fuzz.test_decoders import SOAK_S

SITE = ROOT / "playground" / "site"
BATCH_COUNT = 200
# Each line of the input is a text. A TypeError or the like is not for users.
READ = """
import { createInterface } from 'node:readline';
for await (const line of createInterface({ input: process.stdin })) {
  try {
    new Recording(JSON.parse(line));
    console.log('read');
  } catch (error) {
    console.log(error.constructor === Error ? 'refused' : JSON.stringify(error.stack));
  }
}
"""
SAMPLES = [path.read_bytes() for path in sorted((SITE / "examples").glob("*.json"))]


def outcomes(files: list[bytes]) -> list[str]:
    done = subprocess.run(
        [
            "node",
            "--input-type=module",
            "-e",
            (SITE / "replay/recording.js").read_text("utf-8") + READ,
        ],
        input="".join(json.dumps(data.decode(errors="replace")) + "\n" for data in files),
        capture_output=True,
        text=True,
        timeout=60,
        check=True,
    )
    return done.stdout.splitlines()


def feed(first_seed: int) -> None:
    seeds = range(first_seed, first_seed + BATCH_COUNT)
    files = [altered_json(rng, rng.choice(SAMPLES)) for rng in map(Random, seeds)]
    found = dict(zip(seeds, outcomes(files), strict=True))
    assert {seed: one for seed, one in found.items() if one not in ("read", "refused")} == {}


@pytest.mark.slow
def test_a_few_altered_recordings() -> None:
    unprintable = b'{"format": "raftpi recording", "version": {"toString": 1, "valueOf": 1}}'
    assert outcomes([*SAMPLES, unprintable]) == ["read"] * len(SAMPLES) + ["refused"]
    feed(0)


@pytest.mark.soak
@pytest.mark.limit_s(SOAK_S + 60)
def test_altered_recordings_for_a_longer_time() -> None:
    until_s = time.monotonic() + SOAK_S
    for first_seed in count(0, BATCH_COUNT):
        feed(first_seed)
        if time.monotonic() > until_s:
            break
