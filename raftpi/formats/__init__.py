"""Bytes and text that several layers read or write: log entries, JSON, addresses, units."""
