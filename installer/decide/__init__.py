"""Step 2: turn the facts into a plan, questions or a refusal, without I/O.

`table.py` has the order of the guards, and `guards.py` the guards.
"""
