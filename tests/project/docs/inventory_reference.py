"""Write docs/INVENTORY.md: `python -m tests.project.docs.inventory_reference`.

The text comes from the comments in the role's defaults/main.yml:

- `# --- title ---` begins a section. A comment with an empty line after it introduces the section.
- The comment above a variable is its meaning.
- A variable that has no value in that file is a comment too, such as `# raftpi_id:`.
- `# Default: text` at the end of a comment is shown in place of the value.
"""

import re
from dataclasses import dataclass

import yaml  # type: ignore[import-untyped]

from tests import ROOT

PAGE = ROOT / "docs/INVENTORY.md"
DEFAULTS = ROOT / "ansible/roles/raftpi/defaults/main.yml"

TITLE = re.compile(r"^# --- (.+) ---\n", re.MULTILINE)
SECTION_NOTE = re.compile(r"(?:# .*\n)+\n")
VARIABLE = re.compile(r"^(?:# )?(raftpi_\w+):.*\n(?: .*\n)*", re.MULTILINE)
OTHER_PAGE = re.compile(r"docs/((\w+\.md)(?:#[\w-]+)?)")

EXAMPLE = """\
raftpi:
  hosts:
    pi1: {ansible_host: 192.168.1.11, raftpi_id: 1}
    pi2: {ansible_host: 192.168.1.12, raftpi_id: 2}
    pi3: {ansible_host: 192.168.1.13, raftpi_id: 3, raftpi_lamp: false}
  vars:
    ansible_user: anna
    raftpi_timing: wired
    raftpi_people: [anna]
    raftpi_lamp_settings: {red: 17, green: 27, blue: 22, common: cathode}
"""

INTRODUCTION = f"""\
# The inventory

<!-- Do not edit: `python -m tests.project.docs.inventory_reference` writes this page. -->

The inventory, `ansible/inventory.yml`, lists your boards and their settings. The first \
`make boards` writes it. To change a setting, edit the file and \
[run `make boards` again](OPERATIONS.md#apply-a-change). This page lists all variables.

```yaml
{EXAMPLE}```

A variable under `vars` applies to all boards. One under a board applies only there, and replaces \
the whole value from `vars`. `ansible_host` is the address or name of a board for SSH, and \
`ansible_user` is your user there. Ansible's other variables and your own are allowed too.

`make boards` finds three kinds of mistakes:

- For an unknown name that begins with `raftpi_`, or a value of the wrong type, it stops before it \
installs anything.
- For a wrong indentation, or a typing error in the prefix `raftpi_` itself, it names the line, \
applies the rest, and ends with an error.
- A service that is not indented below `raftpi_one_board:` is named too, but is no error, because \
it could be a variable of your own.
"""


@dataclass(frozen=True)
class Variable:
    """One row of the page. `meaning` and `default` are Markdown."""

    name: str
    meaning: str
    default: str


@dataclass(frozen=True)
class Section:
    """A heading, the sentences below it if there are any, and the rows of its table."""

    title: str
    note: str | None
    variables: list[Variable]


def sections(text: str) -> list[Section]:
    """Return the sections of a file with defaults. Raises ValueError for an incomplete comment."""
    parts = TITLE.split(text)
    return [_section(title, body) for title, body in zip(parts[1::2], parts[2::2], strict=True)]


def _section(title: str, body: str) -> Section:
    note = None
    position = 0
    if found := SECTION_NOTE.match(body):
        note = _markdown(found[0])
        position = found.end()
    variables = []
    for found in VARIABLE.finditer(body, position):
        comment = body[position : found.start()]
        variables.append(_variable(found[1], comment, definition=found[0]))
        position = found.end()
    return Section(title[0].upper() + title[1:], note, variables)


def _variable(name: str, comment: str, definition: str) -> Variable:
    meaning, has_default, default = _markdown(comment).partition(" Default: ")
    if not meaning:
        raise ValueError(f"{name} needs a comment of its own")
    if has_default:
        return Variable(name, meaning, default)
    if definition.startswith("#") or "{{" in definition:
        raise ValueError(f"the comment of {name} needs a line `# Default: ...`")
    return Variable(name, meaning, _shown(yaml.safe_load(definition)[name]))


def _shown(value: object) -> str:
    """Return a value as the inventory would have it, on one line."""
    if value == "":
        return "empty"
    in_a_list = yaml.safe_dump([value], default_flow_style=True, sort_keys=False)
    return f"`{in_a_list.strip()[1:-1]}`"


def _markdown(comment: str) -> str:
    """Return the lines of a comment as one paragraph, with links to the pages that it names."""
    text = " ".join(line.removeprefix("# ") for line in comment.splitlines() if line)
    return OTHER_PAGE.sub(r"[\2](\1)", text)


def reference() -> str:
    """Return the whole page, in Markdown."""
    page = INTRODUCTION
    for section in sections(DEFAULTS.read_text(encoding="utf-8")):
        page += f"\n## {section.title}\n\n"
        if section.note is not None:
            page += f"{section.note}\n\n"
        page += "| variable | meaning | default |\n|---|---|---|\n"
        for variable in section.variables:
            page += f"| `{variable.name}` | {variable.meaning} | {variable.default} |\n"
    return page


if __name__ == "__main__":
    PAGE.write_text(reference(), encoding="utf-8")
