"""`python3 -m raftpi.strip`: the strip service as systemd starts it.

With --after-stop it only switches the pixels off. That imports little, so that it is fast.
"""

import sys

if __name__ == "__main__":
    if sys.argv[1:] == ["--after-stop"]:
        from raftpi.strip.after_stop import switch_off

        sys.exit(switch_off())
    from raftpi.strip.process import main

    sys.exit(main(sys.argv[1:]))
