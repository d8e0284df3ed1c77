"""The keys of batches and pointers, which sort by hour and then by arrival (§54.1), and their ranges (§54.4)."""

from __future__ import annotations

import re
from typing import NamedTuple

from .clocks import END, HOUR, SECOND, civil, to_datetime
from .spans import ALL_TIMES, OPEN, Dates

_HOUR_KEY = re.compile(
    rb"(\d{4})-(\d\d)-(\d\d)T(\d\d)/(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)([0-5]\d)\.(\d{9})Z-(.*)", re.DOTALL
)


class KeyRange(NamedTuple):
    """The keys in [start, end)."""

    start: bytes
    end: bytes


class HourKey(NamedTuple):
    hour: int
    arrived: int
    suffix: bytes


def stream_prefix(stream: str) -> bytes:
    return f"events/{stream}/".encode()


def spell_hour(nanos: int) -> bytes:
    return to_datetime(nanos).isoformat()[:13].encode()


def hour_key(prefix: bytes, hour: int, arrived: int, suffix: bytes) -> bytes:
    arrival = f"/{to_datetime(arrived):%Y%m%dT%H%M%S}.{arrived % SECOND:09}Z-"
    return prefix + spell_hour(hour) + arrival.encode() + suffix


def parse_hour_key(text: bytes) -> HourKey | None:
    """Read what follows the prefix of a key."""
    found = _HOUR_KEY.fullmatch(text)
    if not found:
        return None
    n = [int(digits) for digits in found.groups()[:11]]
    hour, arrived = civil(n[0], n[1], n[2], n[3], 0, 0), civil(n[4], n[5], n[6], n[7], n[8], n[9])
    return None if hour is None or arrived is None else HourKey(hour, arrived + n[10], found[12])


def hour_range(prefix: bytes, dates: Dates, open_end: bytes) -> KeyRange:
    """Return the keys under a prefix that have the hours of some dates."""

    def spelled(nanos: int) -> bytes:
        return prefix + spell_hour(min(max(nanos, -HOUR), END))  # no key has an hour beyond these

    start = prefix if dates.start == -OPEN else spelled(dates.start) + b"/"
    return KeyRange(start, open_end if dates.end == OPEN else spelled(dates.end - 1) + b"0")  # 0 follows the slash


def batch_range(stream: str, dates: Dates = ALL_TIMES) -> KeyRange:
    """Return the keys of the batches that are filed under the hours of some dates."""
    prefix = stream_prefix(stream)
    return hour_range(prefix, dates, prefix + b"~")
