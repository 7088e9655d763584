"""`python3 -m firmware`: see `command.py`."""

import sys

from firmware.command import main

sys.exit(main(sys.argv[1:]))
