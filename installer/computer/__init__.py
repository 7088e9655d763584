"""The files of this computer: the inventory, the notes of the clone, and each cluster's keys."""
