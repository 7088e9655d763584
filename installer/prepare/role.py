"""The variables of the Ansible role."""

import yaml  # type: ignore[import-untyped]

from installer import paths
from installer.rules.variables import OF_HOSTS

DEFAULTS = yaml.safe_load((paths.ROLE / "defaults/main.yml").read_bytes())
VARIABLES = {*DEFAULTS, *OF_HOSTS}
