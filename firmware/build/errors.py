"""The error of the build."""


class BuildError(Exception):
    """The build cannot go on. If a source is the cause, the text starts with `FILE:LINE:`."""
