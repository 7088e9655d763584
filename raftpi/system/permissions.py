"""Who may use a file: its owner, its mode and, on Linux, its access control list (acl(5))."""

import errno
import os
import stat
import sys
from typing import NamedTuple

from raftpi.system.durable_file import set_mode

ACL_ATTRIBUTE = "system.posix_acl_access"
# The file has no ACL, or its file system has none.
_NO_ACL = (errno.ENODATA, errno.ENOTSUP)


class Permissions(NamedTuple):
    """The permissions of a file. `acl` is in the form of the kernel, or None."""

    uid: int
    gid: int
    mode: int
    acl: bytes | None


def read_permissions(descriptor: int) -> Permissions:
    """Return the permissions of an open file, also of a deleted one. Raises OSError."""
    status = os.fstat(descriptor)
    mode = stat.S_IMODE(status.st_mode)
    return Permissions(status.st_uid, status.st_gid, mode, _read_acl(descriptor))


def set_permissions(descriptor: int, permissions: Permissions) -> None:
    """Give a private file these permissions, and at no time wider ones. Raises OSError."""
    os.fchown(descriptor, permissions.uid, permissions.gid)
    # With an ACL, the group's bits of the mode limit the ACL. Without it, they would be rights.
    if sys.platform == "linux":
        if permissions.acl is not None:
            os.setxattr(descriptor, ACL_ATTRIBUTE, permissions.acl)
        elif _read_acl(descriptor) is not None:  # inherited from the directory
            os.removexattr(descriptor, ACL_ATTRIBUTE)
    set_mode(descriptor, permissions.mode)


def _read_acl(descriptor: int) -> bytes | None:
    if sys.platform == "linux":
        try:
            return os.getxattr(descriptor, ACL_ATTRIBUTE)
        except OSError as error:
            if error.errno not in _NO_ACL:
                raise
    return None
