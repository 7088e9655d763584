"""raftpi, a replicated key-value store for Raspberry Pi boards.

Programs import `raftpi.client`. docs/ARCHITECTURE.md describes the other packages, and
pyproject.toml says which of them may import which.
"""

__version__ = "0.2.0"
