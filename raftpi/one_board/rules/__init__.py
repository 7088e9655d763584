"""What a holder decides, without clock and I/O.

`activation.py` keeps a unit and an address within the time of their lock, and `holder.py` decides
when a board asks for that lock. Both reach the board through `interfaces.py`. "Why a unit runs on
one board" in docs/RAFT.md has the argument.
"""
