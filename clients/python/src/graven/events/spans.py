"""The times that an event or a batch may have, and their spelling in a line or a key (§54.8)."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from .clocks import HOUR, SECOND

OPEN = HOUR << 64  # as a bound, it leaves a side open; rounding to seconds or hours keeps it
MAX_RANGES = 4
MAX_OFFSET = 14 * HOUR  # of a zone from UTC


class Dates(NamedTuple):
    """The nanoseconds in [start, end)."""

    start: int = -OPEN
    end: int = OPEN

    def widened(self, margin: int) -> Dates:
        start, end = self
        return Dates(start if start == -OPEN else start - margin, end if end == OPEN else end + margin)

    def rounded(self, unit: int) -> Dates:
        return Dates(self.start // unit * unit, -(-self.end // unit) * unit)


Span = Sequence[Dates]
ALL_TIMES = Dates()


def instant(nanos: int) -> Dates:
    return Dates(nanos, nanos + 1)


def hour_at(start: int) -> Dates:
    return Dates(start, start + HOUR)


def guessed(filed: Dates, unbounded: bool, zoneless: bool) -> Dates:
    """Return the span of a time that the rules of versions 1 to 3 have given."""
    if unbounded:
        return ALL_TIMES
    return filed.widened(MAX_OFFSET) if zoneless else filed


def touches(span: Span, dates: Dates) -> bool:
    return any(start < dates.end and dates.start < end for start, end in span)


def covers(span: Span, other: Span) -> bool:
    """Report whether each range of the other span is within one range of the first."""
    return all(any(start <= inner.start and inner.end <= end for start, end in span) for inner in other)


def merged(span: Iterable[Dates]) -> list[Dates]:
    """Return the same times in order, in ranges that do not meet."""
    result: list[Dates] = []
    for dates in sorted(span):
        if result and dates.start <= result[-1].end:
            result[-1] = Dates(result[-1].start, max(result[-1].end, dates.end))
        else:
            result.append(dates)
    return result


def rounded(span: Span, unit: int) -> list[Dates]:
    """Return a span that covers this one, can be stored, and has whole seconds or hours."""
    result = merged(dates.rounded(unit) for dates in span)
    while len(result) > MAX_RANGES:
        closest = min(range(len(result) - 1), key=lambda i: result[i + 1].start - result[i].end)
        result[closest : closest + 2] = [Dates(result[closest].start, result[closest + 1].end)]
    return result


class Scale:
    """What the numbers of stored ranges count. They count from the start of the unit that has `origin`."""

    def __init__(self, unit: int, digits: int, to: bytes) -> None:
        number = rb"(?:0|-?[1-9]\d{0,%d})?" % (digits - 1)
        one = number + to + number
        self._unit = unit
        self._to = to
        self._syntax = re.compile(rb"%s(?:,%s){0,%d}" % (one, one, MAX_RANGES - 1))

    def spell(self, span: Span, origin: int) -> bytes:
        def number(bound: int, less: int) -> bytes:
            return b"" if abs(bound) == OPEN else b"%d" % (bound // self._unit - origin // self._unit - less)

        return b",".join(number(start, 0) + self._to + number(end, 1) for start, end in span)

    def parse(self, text: bytes, origin: int) -> Span | None:
        def bound(number: bytes, more: int, missing: int) -> int:
            return (origin // self._unit + int(number) + more) * self._unit if number else missing

        if not self._syntax.fullmatch(text):
            return None
        pairs = (one.split(self._to) for one in text.split(b","))
        span = tuple(Dates(bound(first, 0, -OPEN), bound(last, 1, OPEN)) for first, last in pairs)
        return span if all(start < end for start, end in span) else None


IN_SECONDS, _IN_HOURS = Scale(SECOND, 10, b":"), Scale(HOUR, 7, b"~")


def spell_note(span: Span, hour: int) -> bytes:
    """Return the end of the key of a batch of version 4, or of a pointer."""
    return b"_s" + _IN_HOURS.spell(span, hour)


def parse_note(suffix: bytes, hour: int) -> Span | None:
    """Return the span at the end of a key, if there is one that has the hour."""
    _, note, text = suffix.rpartition(b"_s")
    span = _IN_HOURS.parse(text, hour) if note else None
    return span if span and covers(span, [hour_at(hour)]) else None
