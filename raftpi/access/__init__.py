"""Who may read and write which keys."""
