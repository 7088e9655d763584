"""Runs the built main.py, unchanged, on MicroPython's unix port.

    micropython -X heapsize=210K unix/run.py IMAGE [OPTION=VALUE ...]

board.py explains the options, the commands on stdin and the events on stdout.
"""

import sys

FOLDER = "/".join(sys.path[0].split("/")[:-1])
sys.path[:] = [FOLDER + "/lib"]

# The stand-ins are not in lib/, which goes to the chip. In MicroPython, __path__ is one folder.
package = __import__("firmware")
package.__path__ = FOLDER  # type: ignore[assignment]
from firmware.unix.board import power_on  # noqa: E402

package.__path__ = "/lib/firmware"  # type: ignore[assignment]
power_on(FOLDER, sys.argv[1:])
