"""The health of the whole cluster, for monitors and the dashboard.

It comes from a survey, as for `raftpi status`, because the status feed lacks `NodeStatus.access`.
"""

import asyncio
from collections.abc import Callable

from raftpi.client import AsyncClient
from raftpi.errors import RaftpiError
from raftpi.health.cluster_health import ClusterHealth, assess
from raftpi.health.problem import Problem
from raftpi.health.problem_kinds import Kind

# Anybody may ask, so all requests within this time share one survey.
VALID_US = 1_000_000
SURVEY_S = 3.0
RECENT_US = 5_000_000


class HealthCheck:
    """Surveys the nodes while somebody asks. `latest` is the last result, or None."""

    def __init__(self, clock_us: Callable[[], int]) -> None:
        self.latest: ClusterHealth | None = None
        self.begun_us = 0  # when the survey of `latest` began
        self._clock_us = clock_us
        self._checked_us = 0
        self._lock = asyncio.Lock()
        self._survey: asyncio.Task[ClusterHealth] | None = None

    async def current(self, client: AsyncClient) -> ClusterHealth:
        """Return a result that is at most `VALID_US` old."""
        async with self._lock:
            if self.latest is None or self._clock_us() - self._checked_us >= VALID_US:
                begun_us = self._clock_us()
                try:
                    self.latest = assess(await client.survey(timeout_s=SURVEY_S))
                except RaftpiError as error:
                    reason = f"this gateway cannot ask the nodes ({error})"
                    problem = Problem(Kind.CHECK_FAILED.id(), reason, "run `raftpi status --check`")
                    self.latest = ClusterHealth((problem,))
                self.begun_us, self._checked_us = begun_us, self._clock_us()
            return self.latest

    async def recent(self, client: AsyncClient, wait_s: float) -> ClusterHealth | None:
        """Return the current result if it comes within `wait_s`, else a recent one, or None.

        A slow survey goes on, so that the next call has its result.
        """
        if self._survey is None or self._survey.done():
            self._survey = asyncio.create_task(self.current(client))
        await asyncio.wait([self._survey], timeout=wait_s)
        return self.latest if self._clock_us() - self._checked_us < RECENT_US else None

    def close(self) -> None:
        """End the survey that `recent` has left running."""
        if self._survey is not None:
            self._survey.cancel()

    def follow(self, client: AsyncClient) -> asyncio.Task[None]:
        """Forget the last result, and return a task that keeps `latest` up to date."""

        async def repeat() -> None:
            while True:
                await self.current(client)
                await asyncio.sleep(VALID_US / 1e6)

        self.latest = None
        return asyncio.create_task(repeat())
