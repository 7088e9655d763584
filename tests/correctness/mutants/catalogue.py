"""All mutants: importing this module fills `mutant.CATALOGUE`."""

from tests.correctness.mutants import (
    cards,
    clients,
    details,
    elections,
    key_history,
    leases,
    links,
    logs,
    members,
    old_states,
    other_clusters,
    reads,
    steps,
    transfers,
)
from tests.correctness.mutants.mutant import CATALOGUE, Mutant

MODULES = (
    cards,
    clients,
    details,
    elections,
    key_history,
    leases,
    links,
    logs,
    members,
    old_states,
    other_clusters,
    reads,
    steps,
    transfers,
)


def mutant_named(name: str) -> Mutant:
    """Return the mutant with this name. Raises KeyError."""
    return CATALOGUE[name]
