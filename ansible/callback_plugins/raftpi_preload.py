"""An Ansible callback that prints nothing, and saves processor time on this computer.

Ansible forks for each task and board. Each child would load all filters again, and its garbage
collector would copy the memory of the parent. Ansible finds this file beside the playbooks.
"""

import gc
from typing import Any

from ansible.plugins.callback import CallbackBase  # type: ignore[import-not-found]
from ansible.plugins.loader import filter_loader, test_loader  # type: ignore[import-not-found]


class CallbackModule(CallbackBase):  # type: ignore[misc]
    """The class that Ansible looks for."""

    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "raftpi_preload"

    def v2_playbook_on_play_start(self, play: Any) -> None:
        # A role that is included later makes Ansible forget what it has loaded.
        if play.roles:
            filter_loader.get("default")
            test_loader.get("defined")
        gc.freeze()
