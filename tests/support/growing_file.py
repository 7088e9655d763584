"""Read a file to which another process still writes."""


def complete_lines(path):
    """Return the lines that have their end. An unbuffered `print` writes a line in pieces."""
    return [line.decode() for line in path.read_bytes().split(b"\n")[:-1]]
