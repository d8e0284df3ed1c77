"""Finds every time that a program's event may have, as the Go libraries do. A batch stores the result (§54.8)."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import replace
from datetime import timedelta
from typing import NamedTuple

from .batches import Batch, Dated, Line
from .clocks import DAY, HOUR, SECOND, to_datetime
from .encoding import OTHER_TIMES
from .fields import values
from .spans import ALL_TIMES, MAX_OFFSET, MAX_RANGES, Dates, Span, covers, instant
from .times import Reading, known_fields
from .zones import load_zone, offset_of

_MISREAD = 2 * MAX_OFFSET  # how far a time may be off if it was read in a wrong zone, or without its PM
_FIRST_PLAUSIBLE = 631152000 * SECOND  # the start of 1990
_DELAY = 300 * SECOND  # for which a live event may be on its way
# The rules take these names for zones of the US, and ignore them in a stream of the other zone that has them.
_HOMONYMS = (b"PST", b"Asia/Manila", 8 * HOUR), (b"CDT", b"America/Havana", -4 * HOUR)

_MONTH = rb"(?:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*"
# What may be a date or a time in a form that no rule reads. testdata/format/events/timelike.jsonl has cases.
TIME_LIKE = re.compile(
    rb"\d:\d\d|\d\\?/\d\d?\\?/\d|(?:^|[^\d.-])(?:\d\d-\d\d-\d\d|\d\d\.\d\d\.\d\d)(?:[^\d.-]|\Z)|"
    rb"(?:^|\D)(?:(?:19|20)\d\d(?:[-._ ]\d\d?[-._ ]\d|[01]\d[0-3]\d|\xe5\xb9\xb4)|\d\d?[-._]\d\d?[-._](?:19|20)\d\d|"
    rb"1\d{9}(?:\d{3}){0,3}(?:\D|\Z))|(?i:\b%s[-./ ]+\d|\d[-./ ]*%s\b)" % (_MONTH, _MONTH)
)
_SWAPPABLE = re.compile(rb"\b(\d\d?)(?:\\?/|-)(\d\d?)(?:\\?/|-)(\d{4})\b")


class Timing(NamedTuple):
    """The time under which an event is filed, and the others that it may have."""

    at: int
    others: Span = ()

    @classmethod
    def ruled(cls, dated: Dated) -> Timing:
        """Return what a batch without stored times says of an event."""
        return cls(dated.nanos, dated.span if dated.doubtful else ())

    @property
    def size(self) -> int:
        """A bound on the bytes that a batch needs to store it."""
        return 20 + 24 * min(len(self.others), MAX_RANGES)

    def allowing(self, *span: Dates) -> Timing:
        others = list(self.others)
        for dates in span:
            if not covers(others, [dates]):
                others.append(dates)
        return Timing(self.at, others)

    def joined(self, other: Timing | None) -> Timing:
        if not other:
            return self
        return self.allowing(*other.others, *([instant(other.at)] if other.at != self.at else []))

    def equals(self, other: Timing) -> bool:
        return self.at == other.at and covers(self.others, other.others) and covers(other.others, self.others)


def read_local(batch: Batch, line: Line) -> tuple[Dated, Dated | None]:
    """Date a line by itself, and return the next lead too. If its time is local, the batch gets its offset."""
    dated, lead = batch.read(line, None)
    if not dated.local:
        return dated, lead
    zone = load_zone(batch.rules.zone.decode())
    batch.offset, batch.repeated = offset_of(zone, dated.nanos + batch.offset, batch.arrived)
    return batch.read(line, None)


def choose(batch: Batch, line: Line, dated: Dated) -> Timing:
    """Return the timing of an event that the rules have read. One without any time has just happened."""
    timing = _widened(batch, line, dated)
    if not timing:
        return Timing(batch.arrived, [ALL_TIMES] if TIME_LIKE.search(line.text) else ())
    plausible = _FIRST_PLAUSIBLE <= timing.at < batch.arrived + 366 * DAY
    return timing if plausible else timing.joined(Timing(batch.arrived))


def _widened(batch: Batch, line: Line, dated: Dated) -> Timing | None:
    if dated.untimed or dated.assumed == "month_first":
        swapped = _in_each_order(batch, line.text)
        if swapped or dated.untimed:
            return swapped
    timing = _bounded(batch, line, dated)
    if not dated.unsure or line.members is None or batch.rules.time:
        return timing
    chosen = Reading(batch.rules, batch.arrived, True).ranked(line.members)
    is_own = dated.assumed == "two_fields" and chosen not in OTHER_TIMES
    for field in known_fields(line.members):
        if not is_own or field not in OTHER_TIMES:
            named, unread = replace(batch, rules=batch.rules._replace(time=field)), Line(line.text)
            timing = timing.joined(_widened(named, unread, read_local(named, unread)[0]))
    return timing


def _in_each_order(batch: Batch, text: bytes) -> Timing | None:
    """Read a line once with the month first and once with the day first. The time nearer to the arrival leads."""
    timings = []
    for template in (rb"\3-\1-\2", rb"\3-\2-\1") if _SWAPPABLE.search(text) else ():
        line = Line(_SWAPPABLE.sub(template, text))
        dated = read_local(replace(batch), line)[0]
        if not dated.untimed:
            timings.append(_bounded(batch, line, dated))
    timings.sort(key=lambda timing: abs(timing.at - batch.arrived))
    return timings[0].joined(timings[-1]) if timings else None


def _bounded(batch: Batch, line: Line, dated: Dated) -> Timing:
    """Return the times that the doubts about one written time allow."""
    timing, assumed = Timing(dated.nanos), dated.assumed
    if assumed in ("unread_zone", "unread_half") or dated.local and _names_other_zone(line.text, batch.rules.zone):
        timing = timing.allowing(instant(dated.nanos).widened(_MISREAD))
    elif dated.zoneless:
        timing = timing.allowing(instant(dated.nanos).widened(MAX_OFFSET))
    timing = timing.allowing(*_in_other_zones(batch, line.text, dated.nanos))
    if assumed == "yearless":
        return timing.allowing(Dates(end=dated.nanos + _MISREAD - 365 * DAY))
    if assumed == "year_set":  # the setting may have outlived the log for which it was made
        now = _in_year(dated.nanos, to_datetime(batch.arrived).year)
        if now != dated.nanos and abs(now - batch.arrived) < _MISREAD:
            return timing.allowing(instant(now).widened(MAX_OFFSET))
    if assumed == "month_first" or assumed == "borrowed" and not _was_observed(line):
        return timing.allowing(ALL_TIMES)
    return timing


def _in_other_zones(batch: Batch, text: bytes, nanos: int) -> Iterator[Dates]:
    """Yield the other meaning of the name of a time's zone. An event that has just happened in the US has none."""
    if batch.rules.zone or abs(nanos - batch.arrived) < _DELAY:
        return
    for name, zone, offset in _HOMONYMS:
        if name in text:
            wall = replace(batch, rules=batch.rules._replace(zone=zone)).read(Line(text), None)[0]
            if not wall.untimed and wall.nanos != nanos:
                yield instant(wall.nanos - offset)


def _names_other_zone(text: bytes, zone: bytes) -> bool:
    before, found, value = text.partition(b"dtz=")
    return bool(found) and b"CEF:" in before and not value.startswith(zone)


def _was_observed(line: Line) -> bool:
    """Report whether a borrowed time is that of a collector, and no attribute may have a better one."""
    observed = list(values(line.members, b"@borrowed")) == [b'"observedTime"']
    return observed and not any(map(TIME_LIKE.search, values(line.members, b"attributes")))


def _in_year(nanos: int, year: int) -> int:
    """Move a time to another year. A missing 29 February becomes 1 March."""
    month = to_datetime(nanos).replace(day=1)
    return nanos + (month.replace(year=year) - month) // timedelta(days=1) * DAY
