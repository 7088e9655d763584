"""The HTTP operations for fault injection: start a drill, follow it, end it, get its report."""

from collections.abc import Mapping
from dataclasses import asdict

from starlette.requests import Request
from starlette.responses import Response

from raftpi.chaos import CATALOGUE, parse_plan
from raftpi.chaos.result import draw_report
from raftpi.errors import Refused, UsageError
from raftpi.web.endpoint import (
    ANY,
    BOOLEAN,
    COUNT,
    NUMBER,
    TEXT,
    ApiOperation,
    JsonResponse,
    Problem,
    body_schema,
    gateway_of,
    json_object,
    list_of,
    nullable,
    object_schema,
    require_admin,
)

SVG_TYPE = "image/svg+xml"


async def drills(request: Request) -> Response:
    """Return the drills that can be started, and the last ones that ran."""
    found = gateway_of(request).drills
    return JsonResponse(
        {
            "catalogue": [asdict(kind) for kind in found.catalogue],
            "drills": [asdict(state) for state in found.states()],
        }
    )


async def start(request: Request) -> Response:
    """Start a drill."""
    require_admin(request)
    plan = parse_plan(await json_object(request))
    try:
        state = await gateway_of(request).drills.begin(plan)
    except (Refused, UsageError) as error:  # another drill runs, or there is no such node
        raise Problem(409, str(error), "failed") from error
    return JsonResponse(asdict(state), 202)


async def current(request: Request) -> Response:
    """Return the running drill, or the last one."""
    return JsonResponse(_current_state(request))


async def end(request: Request) -> Response:
    """End the running drill, and remove its faults."""
    require_admin(request)
    try:
        gateway_of(request).drills.end()
    except Refused as error:
        raise Problem(409, str(error), "failed") from error
    return JsonResponse(_current_state(request))


async def report(request: Request) -> Response:
    """Return everything that is known about a drill."""
    return JsonResponse(await _find_report(request))


async def diagram(request: Request) -> Response:
    """Return the report as a diagram."""
    return Response(draw_report(await _find_report(request)), media_type=SVG_TYPE)


def _current_state(request: Request) -> Mapping[str, object]:
    state = gateway_of(request).drills.current()
    if state is None:
        raise Problem(404, "no drill was started yet")
    return asdict(state)


async def _find_report(request: Request) -> Mapping[str, object]:
    number: str = request.path_params["drill"]
    found = None
    if number.isascii() and number.isdigit() and len(number) < 10:
        found = await gateway_of(request).drills.report(int(number))
    if found is None:
        raise Problem(404, "there is no such drill; only the last ten are kept")
    return found


_STATE = object_schema(
    id=COUNT,
    drill=TEXT,
    title=TEXT,
    nodes=list_of(COUNT),
    phase=TEXT,
    elapsed_ms={"type": "integer"},
    duration_ms=COUNT,
    said=list_of(TEXT),
    acknowledged_count=COUNT,
    failed_count=COUNT,
    unknown_count=COUNT,
    verdict=nullable({"type": "object"}),
    can_end=BOOLEAN,
)
_NODES = list_of({"type": "integer", "minimum": 1})
_PLAN = body_schema(
    {
        "nodes": _NODES,
        "sides": list_of(_NODES),
        "one_way": BOOLEAN,
        "duration_s": {**NUMBER, "minimum": 1, "maximum": 60},
        "watchdog": BOOLEAN,
    },
    drill={"enum": [kind.name for kind in CATALOGUE]},
)

ENDPOINTS = (
    ApiOperation(
        path="/v1/drills",
        handler=drills,
        summary="The drills (fault tests) that can be started, and the results of the last ones",
        response=object_schema(
            catalogue=list_of(object_schema(name=TEXT, title=TEXT, help=TEXT, takes=list_of(TEXT))),
            drills=list_of(_STATE),
        ),
    ),
    ApiOperation(
        method="POST",
        path="/v1/drills",
        handler=start,
        outlives_client=True,
        summary="Inject a fault into the cluster for some seconds, and check that no write is lost",
        body=_PLAN,
        status=202,
        response=_STATE,
        errors=(400, 409, 504),
    ),
    ApiOperation(
        path="/v1/drills/current",
        handler=current,
        summary="The running drill, or the last one",
        response=_STATE,
        errors=(404,),
    ),
    ApiOperation(
        method="DELETE",
        path="/v1/drills/current",
        handler=end,
        outlives_client=True,
        summary="End the running drill immediately",
        response=_STATE,
        errors=(400, 404, 409),
    ),
    ApiOperation(
        path="/v1/drills/{drill}.svg",
        handler=diagram,
        summary="The report of a drill as a diagram",
        response=ANY,
        media_type=SVG_TYPE,
        errors=(404,),
    ),
    ApiOperation(
        path="/v1/drills/{drill}",
        handler=report,
        summary="The report of a drill",
        response=object_schema(state=_STATE, plan=ANY, versions=ANY, boards=ANY, timeline=ANY),
        errors=(404,),
    ),
)
