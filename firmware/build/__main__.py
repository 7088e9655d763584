"""The command of `make firmware`."""

import argparse
import sys
from pathlib import Path

from firmware.build import BuildError, build
from firmware.build.modules import ROOT


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="python -m firmware.build", description="Build the folder that is copied to a device."
    )
    parser.add_argument("target", nargs="?", type=Path, help="default: dist/firmware")
    parser.add_argument(
        "--unix", action="store_true", help="add the stand-ins for MicroPython's unix port"
    )
    arguments = parser.parse_args()
    target = arguments.target or ROOT / "dist" / "firmware"
    try:
        build(target, unix=arguments.unix)
    except (BuildError, OSError) as error:
        sys.exit(str(error))
    sizes = [path.stat().st_size for path in target.rglob("*") if path.is_file()]
    print(f"{target}: {len(sizes)} files, {sum(sizes):,} bytes")


if __name__ == "__main__":
    main()
