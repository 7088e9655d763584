"""Build a reproducible wheel. Everything but the license is configured in pyproject.toml.

The name of a release on a board contains a hash of the package's files in the wheel. So no file of
an earlier build may get into it.
"""

import os
import shutil
from pathlib import Path

from setuptools import setup
from setuptools.command.build_py import build_py


class CleanBuild(build_py):
    """Copy the package to an empty directory, and use a fixed date for the files in the wheel."""

    def run(self) -> None:
        """Delete the files of an earlier build.

        Otherwise setuptools would pack deleted modules, too.
        """
        if not self.editable_mode:
            shutil.rmtree(Path(self.build_lib) / "raftpi", ignore_errors=True)
            os.environ.setdefault("SOURCE_DATE_EPOCH", "315532800")
        super().run()


# Not in pyproject.toml: setuptools 66 (Debian bookworm) accepts only a table there, and setuptools
# from February 2027 on only a string.
setup(license="MIT", cmdclass={"build_py": CleanBuild})
