"""The import path that HeldLog had in 0.1.0, kept for programs written against it."""

from raftpi.transport.client_protocol import HeldLog

__all__ = ["HeldLog"]
