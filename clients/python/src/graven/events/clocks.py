"""The calendar times and epoch times of §54.3. A time is a number of nanoseconds since 1970."""

from __future__ import annotations

import re
from datetime import date, datetime, timedelta, timezone

SECOND = 10**9
HOUR = 3600 * SECOND
DAY = 24 * HOUR
END = 9214646400 * SECOND  # the start of the year 2262
EPOCH = datetime(1970, 1, 1, tzinfo=timezone.utc)  # noqa: UP017 (UTC requires Python 3.11)

_CALENDAR = re.compile(
    rb"(\d{4})-(\d\d)-(\d\d)[Tt ](\d\d):(\d\d):(\d\d)(?:[.,](\d+))?"
    rb"( ?(?:Z|z|UTC|([+-])([01]\d|2[0-3])(?::?([0-5]\d))?))?"
)
_NUMBER = re.compile(rb"([1-9]\d*)(?:\.(\d+))?(?:[eE]([+-]?)(\d+))?")


def to_datetime(nanos: int) -> datetime:
    return EPOCH + timedelta(microseconds=nanos // 1000)


def from_datetime(name: str, when: datetime) -> int:
    if not isinstance(when, datetime):
        raise TypeError(f"{name} must be a datetime, not {type(when).__name__}")
    if when.utcoffset() is None:
        raise ValueError(f"{name}={when} has no time zone; use for example datetime.now(timezone.utc)")
    return (when - EPOCH) // timedelta(microseconds=1) * 1000


def fraction(digits: bytes) -> int:
    """Return the number that the first nine digits spell. Missing digits are zeros."""
    return int(digits[:9].ljust(9, b"0"))


def civil(year: int, month: int, day: int, hour: int, minute: int, second: int, offset: int = 0) -> int | None:
    """Return a time that is `offset` seconds ahead of UTC, or None if it does not exist or is out of range."""
    if year < 1970 or hour > 23 or minute > 59 or second > 60:
        return None
    try:
        days = date(year, month, day).toordinal() - 719163
    except ValueError:
        return None
    nanos = days * DAY + (hour * 3600 + minute * 60 + second - offset) * SECOND
    return nanos if 0 <= nanos < END else None


def parse_calendar(text: bytes) -> tuple[int, bool] | None:
    """Return a time, and whether it has no zone."""
    found = _CALENDAR.fullmatch(text)
    if not found:
        return None
    digits, zone, sign, hours, minutes = found.groups(b"")[6:]
    offset = (int(hours or 0) * 3600 + int(minutes or 0) * 60) * (-1 if sign == b"-" else 1)
    year, month, day, hour, minute, second = map(int, found.groups()[:6])
    nanos = civil(year, month, day, hour, minute, second, offset)
    return None if nanos is None else (nanos + fraction(digits), not zone)


def parse_epoch(text: bytes) -> int | None:
    found = _NUMBER.fullmatch(text)
    if not found:
        return None
    whole, decimals, sign, exponent = found.groups(b"")
    shift = int(sign + (exponent.lstrip(b"0")[:4] or b"0"))
    point = len(whole) + shift
    if shift < -128 or not 9 <= point <= 19 or point % 3 == 2:
        return None
    width = 9 + point % 3 + 9  # of the seconds, and of their fraction
    nanos = int((whole + decimals)[:width].ljust(width, b"0"))
    return nanos if nanos < END else None
