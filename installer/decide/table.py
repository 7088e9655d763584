"""The guards in their order, the commands that have them, and what each way to answer does.

The position of a row matters: the first guard that ends the run decides whether access is still
taken away. So a row with END prevents the removals of each REVOKE below it, and a row with REVOKE
removes access in spite of each END below it. Put a guard above the first REVOKE if its finding
makes a removal unsafe.
"""

from enum import Enum, auto
from typing import NamedTuple

from installer.decide import guards
from installer.decide.findings import Check
from installer.facts.request import Command


class Effect(Enum):
    """What becomes of a run in which a guard has found something."""

    GO = auto()  # it goes on, as after a yes
    SKIP = auto()  # it goes on without the step that the question offers
    END = auto()  # it ends, and changes nothing
    REVOKE = auto()  # it ends, but first takes away the access that the inventory has lost


class Guard(NamedTuple):
    """Of `force`, `yes`, `unattended` and `enter`, the first that applies counts.

    They stand for FORCE=1 (None if that changes nothing), YES=1, a missing terminal, and a
    terminal. There, a question goes on after a yes, and `enter` is for all other answers.
    """

    check: Check
    commands: Command
    enter: Effect
    yes: Effect
    force: Effect | None
    unattended: Effect


GO, SKIP, END, REVOKE = Effect
NO_INVENTORY, BOARDS, SITE, RESTORE, REMOVE, _ = Command
INSTALLS = BOARDS | SITE | RESTORE
ALL = INSTALLS | REMOVE

# fmt: off
GUARDS = (
    #     check                              commands            Enter   YES=1   FORCE=1 no terminal
    # Are these the right boards, and may their keys change at all?
    Guard(guards.old_release,                ALL | NO_INVENTORY, END,    END,    None,   END),
    Guard(guards.wrong_cards,                ALL,                END,    END,    None,   END),
    Guard(guards.outdated_access,            ALL,                END,    END,    GO,     END),
    Guard(guards.unknown_boards,             ALL,                END,    END,    None,   END),
    Guard(guards.further_cluster,            ALL | NO_INVENTORY, END,    GO,     None,   GO),
    # May the settings of the inventory be applied?
    Guard(guards.full_cards,                 ALL,                REVOKE, REVOKE, None,   REVOKE),
    Guard(guards.wrong_cards_beside_others,  INSTALLS,           REVOKE, REVOKE, None,   REVOKE),
    Guard(guards.outdated_settings,          INSTALLS,           REVOKE, REVOKE, GO,     REVOKE),
    Guard(guards.unrecorded_settings,        INSTALLS,           END,    GO,     GO,     REVOKE),
    # Are the data and the members safe?
    Guard(guards.foreign_new_hosts,          BOARDS,             END,    END,    None,   END),
    Guard(guards.unfinished_restore,         BOARDS | SITE,      END,    END,    None,   END),
    Guard(guards.empty_cluster,              BOARDS | SITE,      END,    GO,     None,   END),
    Guard(guards.lost_majority,              BOARDS,             END,    END,    None,   END),
    Guard(guards.removed_boards,             ALL,                END,    END,    GO,     END),
    Guard(guards.silent_strangers,           BOARDS,             END,    END,    None,   END),
    # Can the release and the services be installed?
    Guard(guards.missing_local_files,        BOARDS,             REVOKE, REVOKE, None,   REVOKE),
    Guard(guards.downgrade,                  INSTALLS,           END,    GO,     None,   REVOKE),
    Guard(guards.wrong_entries,              INSTALLS,           END,    END,    None,   END),
    # Does the owner want the plan?
    Guard(guards.own_access,                 BOARDS | RESTORE,   SKIP,   GO,     None,   SKIP),
    Guard(guards.risky_steps,                BOARDS,             END,    GO,     None,   END),
    Guard(guards.removals,                   BOARDS,             END,    GO,     None,   GO),
)
# fmt: on
