"""The cluster's status and members, and requests to single nodes."""
