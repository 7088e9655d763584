"""raftpi, a replicated key-value store for Raspberry Pi boards.

Programs import `raftpi.client`, and from `command`, `coordination`, `errors` and `status`. Their
tests use the pytest plugin `testing`. All other modules are internal:

- the algorithm: `raft`
- a replica around it: `node`, with `kv` and `storage`
- the processes of a board: `daemon`, `web`, `led` and `strip`, with `transport` and `config`
- the operator's tools: `cli`, with `doctor`, `fsck`, `recovery`, `chaos`, `demo`, `local_cluster`
- the checks: `verification`
- used by several of these: `formats`, `health`, `rights`, `system` and `text`

docs/ARCHITECTURE.md describes them, and pyproject.toml says which may import which.

PYTEST_DONT_REWRITE: without this word, pytest warns if raftpi was imported before its plugin.
"""

__version__ = "0.12.0"
