"""The clusters that are compared."""
