"""The offsets of local times in a stream's zone."""

from __future__ import annotations

import re
from datetime import timedelta, timezone, tzinfo
from zoneinfo import ZoneInfo

from ..errors import GravenError
from .clocks import DAY, SECOND, to_datetime


def load_zone(name: str) -> tzinfo:
    if fixed := re.fullmatch(r"([+-])([01]\d):([0-5]\d)", name):
        return timezone(timedelta(hours=int(fixed[2]), minutes=int(fixed[3])) * (-1 if fixed[1] == "-" else 1))
    try:
        return timezone(timedelta(0)) if name in ("", "UTC") else ZoneInfo(name)
    except (KeyError, ValueError, OSError):
        raise GravenError(f"the stream has the zone {name!r}, which is unknown here; install tzdata with pip") from None


def offset_of(zone: tzinfo, wall: int, arrived: int) -> tuple[int, bool]:
    """Return the offset of a local time, and whether the zone has it twice. It is then the first, unless it is now."""

    def offset_at(nanos: int) -> int:
        return (to_datetime(nanos).astimezone(zone).utcoffset() or timedelta(0)) // timedelta(seconds=1) * SECOND

    before, after = offset_at(wall - DAY), offset_at(wall + DAY)
    if before == after or offset_at(wall - after) != after:
        return before, False
    repeated = offset_at(wall - before) == before
    live = abs(arrived - (wall - after)) < 15 * 60 * SECOND
    return after if live or not repeated else before, repeated
