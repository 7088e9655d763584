"""The import path that ClientKey had in 0.1.0, kept for programs written against it."""

from raftpi.transport.keys import ClientKey

__all__ = ["ClientKey"]
