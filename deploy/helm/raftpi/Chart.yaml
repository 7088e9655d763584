apiVersion: v2
name: raftpi
description: A replicated key-value store for small, important state (Raft)
type: application
version: 0.12.0
appVersion: "0.12.0"
kubeVersion: ">=1.27.0-0"
keywords: [raft, key-value, coordination]
annotations:
  licenses: MIT
