"""Starts the browser in which the dashboard is tested: Chromium without a window."""

import os
import shutil
from collections.abc import Iterator
from contextlib import contextmanager

from playwright.sync_api import Browser, sync_playwright

# The browser's path, where none of PROGRAMS is found. scripts/chromium.sh uses the same names.
SETTING = "RAFTPI_CHROMIUM"
PROGRAMS = ("chromium", "chromium-browser", "google-chrome")
# This name leads to 127.0.0.1, but with plain http the browser treats it like another machine.
OTHER_MACHINE = "raftpi.test"
# So do these. For a browser, each of them is another site.
SCHOOL = "school.test"
NAMES = (OTHER_MACHINE, SCHOOL, "pi1.local", "pi2.local", "pi3.local")
# In addition to those of playwright.
FLAGS = (
    "--host-resolver-rules=" + ",".join(f"MAP {name} 127.0.0.1" for name in NAMES),
    "--no-proxy-server",
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
)


def chromium_program() -> str:
    """Return the path of the browser. Raises FileNotFoundError, which says how to install one."""
    names = [os.environ[SETTING]] if SETTING in os.environ else PROGRAMS
    for name in names:
        if path := shutil.which(name):
            return path
    raise FileNotFoundError(
        f"no {' or '.join(names)}: sudo apt-get install chromium, or put its path into {SETTING}"
    )


@contextmanager
def headless_chromium(program: str | None = None) -> Iterator[Browser]:
    """Yield a browser. While it is open, this thread cannot run another asyncio loop."""
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(
            executable_path=program or chromium_program(),
            # Chromium does not start as root with its sandbox.
            chromium_sandbox=os.geteuid() != 0,
            args=FLAGS,
        )
        yield browser
        browser.close()
