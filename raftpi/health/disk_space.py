"""When a disk is nearly full."""

FREE_SPACE_REMEDY = (
    "free some space, such as with `sudo apt-get clean` and `sudo journalctl --vacuum-size=50M`"
)
# The log allocates segments in advance.
SEGMENT_COUNT = 4
# This leaves the owner some time while another program fills the disk.
MARGIN_PERCENT, MARGIN_LIMIT_BYTES = 5, 500_000_000


def needed_free_bytes(total_bytes: int, segment_bytes: int, data_bytes: int = 0) -> int:
    """Return how much of a disk should be free. A new snapshot is written beside the old one."""
    margin_bytes = min(total_bytes * MARGIN_PERCENT // 100, MARGIN_LIMIT_BYTES)
    return max(SEGMENT_COUNT * segment_bytes + data_bytes, margin_bytes)
