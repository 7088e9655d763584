"""Runs axe-core, which checks a page against the WCAG rules on accessibility."""

from axe_playwright_python.sync_playwright import Axe
from playwright.sync_api import Page

# axe-core calls this rule experimental, and leaves it out. People who use speech input need it.
OPTIONS = {
    "resultTypes": ["violations"],
    "rules": {"label-content-name-mismatch": {"enabled": True}},
}


def accessibility_problems(page: Page) -> list[str]:
    """Return one line for each element that breaks a rule."""
    violations = Axe().run(page, options=OPTIONS).response["violations"]
    return [
        f"{violation['id']}: {node['target']} {node['failureSummary']}"
        for violation in violations
        for node in violation["nodes"]
    ]
