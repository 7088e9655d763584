"""The import path that these had in 0.1.0, kept for programs written against it."""

from raftpi.transport.keys import Trust, TrustedClient, TrustedNode

__all__ = ["Trust", "TrustedClient", "TrustedNode"]
