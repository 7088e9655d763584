"""Turns the frames of clients into calls of a `Node`, and its outcomes into replies."""
