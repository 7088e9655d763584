"""The check that the HTTP gateway, which serves the dashboard, runs if it is enabled."""

from raftpi.doctor.finding import CheckResult, HostSystem, advice, ok
from raftpi.doctor.units import RUNNING, WEB_UNIT, state_if_enabled

DASHBOARD_NAME = "dashboard"


def check_dashboard(board: HostSystem) -> list[CheckResult]:
    """Return the result for the gateway, or none if it is not enabled.

    The cluster works without it, so this is never a problem.
    """
    state = state_if_enabled(board, WEB_UNIT)
    if state is None:
        return []
    if state in RUNNING:
        return [ok(DASHBOARD_NAME, f"{WEB_UNIT}.service runs")]
    text = f"{WEB_UNIT}.service is enabled, but does not run ({state})"
    remedy = (
        f"see the reason with `journalctl -u {WEB_UNIT} -n 20`, fix it, and run: "
        f"sudo systemctl start {WEB_UNIT}"
    )
    return [advice(DASHBOARD_NAME, text, remedy)]
