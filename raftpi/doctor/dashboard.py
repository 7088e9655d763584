"""The check that the HTTP gateway, which serves the dashboard, runs if it is enabled."""

from raftpi.doctor.finding import CheckResult, HostSystem, advice, ok
from raftpi.doctor.hardware import ASK_SYSTEMD

DASHBOARD_NAME = "dashboard"
WEB_UNIT = "raftpi-web"


def check_dashboard(board: HostSystem) -> list[CheckResult]:
    """Return the result for the gateway, or none if it is not enabled.

    The cluster works without it, so this is never a problem.
    """
    if board.run([*ASK_SYSTEMD, "--property=UnitFileState", WEB_UNIT]) != "enabled":
        return []
    state = board.run([*ASK_SYSTEMD, "--property=ActiveState", WEB_UNIT])
    if state is None:
        return []
    if state in ("active", "reloading"):
        return [ok(DASHBOARD_NAME, f"{WEB_UNIT}.service runs")]
    text = f"{WEB_UNIT}.service is enabled, but does not run ({state})"
    remedy = (
        f"see the reason with `journalctl -u {WEB_UNIT} -n 20`, fix it, and run: "
        f"sudo systemctl start {WEB_UNIT}"
    )
    return [advice(DASHBOARD_NAME, text, remedy)]
