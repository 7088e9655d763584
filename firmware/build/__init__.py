"""Builds the folder that is copied to a device: `python -m firmware.build`."""

from firmware.build.errors import BuildError
from firmware.build.folder import build

__all__ = ["BuildError", "build"]
