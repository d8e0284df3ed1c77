"""Sorts the events of one transaction into batches, by hour and by data subject, as the Go libraries do."""

from __future__ import annotations

import base64
import hashlib
import re
import zlib
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field, replace
from datetime import timedelta, timezone, tzinfo
from typing import NamedTuple
from zoneinfo import ZoneInfo

from ..content import MAX_INLINE
from ..errors import GravenError
from ..verify.encryption import OVERHEAD
from .batches import MAX_BATCH, MAX_RATIO, Batch, Dated, Line, hour_prefix, media_type
from .clocks import DAY, HOUR, SECOND, to_datetime
from .encoding import Event
from .fields import subject
from .times import Rules

_BATCH_SIZE = MAX_INLINE - OVERHEAD
_EMPTY_BLOCK, _LAST_BLOCK = b"\x00\x00\x00\xff\xff", b"\x03\x00"  # of DEFLATE

# What the events of each warning do. SET stands for the command that changes the stream.
_WARNINGS = {
    "untimed": "count at the time of their arrival, because they have no time that could be read; name its field with "
    '"SET --time-field FIELD", and an unusual form with --time-layout',
    "zoneless": "have a time without a zone, which was read as UTC; if it is local time, name the zone for later "
    'events with "SET --zone ZONE"',
    "yearless": "have a time without a year, which was read as one of the last twelve months",
    "year_set": "are dated by the stream's --year, which is wrong for lines after that period",
    "month_first": 'have a date that was read with the month first; confirm or correct that with "SET --time-layout"',
    "unread_zone": "have something like an offset from UTC after their time that could not be read with certainty, so "
    "their hour is a guess",
    "unread_half": "have something like AM or PM after their time that could not be read, so they may be 12 hours off",
    "two_fields": "have two times that are more than 5 minutes apart, so their date is a guess; name the right one "
    'with "SET --time-field FIELD"',
    "borrowed": "have no certain time of their own, only that of their collector or their wrapper",
    "outdated": "were dated by older rules, and the newest ones would give them another time; upgrade the server to "
    '0.5.0, and run "SET"',
    "repeated": "have a time that the stream's zone has twice, because its clocks went back",
    "unattributed": "name no data subject in the stream's field for it, so erasing a person does not reach them",
}


class Stream(NamedTuple):
    """How the events of a stream must be filed, as its server says."""

    name: str
    rules: Rules
    takes: int = 0  # the newest version of batches that the vault takes
    retention_class: str = ""
    unattributed: str = ""  # the data subject of events that name none

    def reading(self, arrived: int) -> Batch:
        """Return the newest rules by which the vault takes events."""
        if self.rules.version == 2 and self.takes >= 3:
            return Batch(self.rules._replace(version=3), arrived)
        return Batch(self.rules, arrived, doubted=True)


class Filed(NamedTuple):
    """A batch that is ready to be put."""

    key: bytes
    type: str
    value: bytes
    subject: str


def _load_zone(name: str) -> tzinfo:
    if fixed := re.fullmatch(r"([+-])([01]\d):([0-5]\d)", name):
        return timezone(timedelta(hours=int(fixed[2]), minutes=int(fixed[3])) * (-1 if fixed[1] == "-" else 1))
    try:
        return timezone(timedelta(0)) if name in ("", "UTC") else ZoneInfo(name)
    except (KeyError, ValueError, OSError):
        raise GravenError(f"the stream has the zone {name!r}, which is unknown here; install tzdata with pip") from None


def _offset_of(zone: tzinfo, wall: int, arrived: int) -> tuple[int, bool]:
    """Return the offset of a local time, and whether the zone has it twice. It is then the first, unless it is now."""

    def offset_at(nanos: int) -> int:
        return (to_datetime(nanos).astimezone(zone).utcoffset() or timedelta(0)) // timedelta(seconds=1) * SECOND

    before, after = offset_at(wall - DAY), offset_at(wall + DAY)
    if before == after or offset_at(wall - after) != after:
        return before, False
    repeated = offset_at(wall - before) == before
    live = abs(arrived - (wall - after)) < 15 * 60 * SECOND
    return after if live or not repeated else before, repeated


def _compress(text: bytes) -> bytes:
    stream = zlib.compressobj(0 if len(text) < 512 else 6, wbits=-15)
    data = b"\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\xff" + stream.compress(text) + stream.flush(zlib.Z_SYNC_FLUSH)
    padding = _EMPTY_BLOCK * ((len(text) // MAX_RATIO - len(data)) // len(_EMPTY_BLOCK))  # the end has ten more bytes
    return data + padding + _LAST_BLOCK + zlib.crc32(text).to_bytes(4, "little") + len(text).to_bytes(4, "little")


@dataclass
class _Draft:
    """A batch that is being filled."""

    batch: Batch
    subject: bytes
    lines: list[Line] = field(default_factory=list)
    size: int = 0
    lead: Dated | None = None  # of the line after its last

    def fits(self, line: Line, dated: Dated) -> bool:
        """Report whether it has space for a line, and whether the line before would leave that its time."""
        if self.size + len(line.text) >= _BATCH_SIZE:
            return False
        probe = self.batch.read(line, self.lead)[0] if self.lead else dated
        return not probe.continued and probe.assumed != "two_times" and probe.untimed == dated.untimed

    def _read(self, rules: Rules, doubted: bool = False) -> list[Dated]:
        batch, lead, times = replace(self.batch, rules=rules, doubted=doubted), None, []
        for line in self.lines:
            dated, lead = batch.read(line, lead)
            times.append(dated)
        return times

    def label(self) -> tuple[Rules, str]:
        """Return the lowest version that gives the events their times, and the notes of the key."""
        rules, doubts = self.batch.rules, 0
        times = self._read(rules)
        older = rules._replace(version=min(rules.version, 2))
        earlier = self._read(older) if older != rules else times
        if [dated[:2] for dated in earlier] == [dated[:2] for dated in times]:
            rules, times = older, earlier
            doubts = sum(dated.unsure for dated in self._read(older, True)) - sum(dated.unsure for dated in times)
            first = Rules(1, rules.time, rules.subject)
            if not (rules.gzip or rules.zone or rules.layout or rules.year) and self._read(first) == times:
                rules = first
        notes = f"_d{doubts}" if doubts else ""
        notes += f"_u{sum(d.untimed for d in times)}y{sum(d.unsure for d in times)}z{sum(d.zoneless for d in times)}"
        notes += f"o{self.batch.offset // SECOND}" if self.batch.offset else ""
        return rules, notes + "r" * self.batch.repeated


def file_events(stream: Stream, events: Iterable[Event], id: str, arrived: int) -> tuple[list[Filed], list[str]]:
    """Return the batches and the warnings. They depend on nothing else, and no key depends on an event's content."""
    zone, batch = _load_zone(stream.rules.zone.decode()), stream.reading(arrived)
    drafts: list[_Draft] = []
    filling: dict[tuple[int, bytes, int, bool], _Draft] = {}
    counts: Counter[str] = Counter()
    for event in events:
        line = event.line(batch)
        dated, lead = batch.read(line, None)  # no event takes the time of the one before it
        if dated.local:
            batch.offset, batch.repeated = _offset_of(zone, dated.nanos + batch.offset, arrived)
            dated, lead = batch.read(line, None)
        person = subject(line.members, batch.rules.subject)
        counts.update(_reasons(batch.rules, dated, person))
        place = dated.nanos // HOUR, person, batch.offset, batch.repeated
        if place not in filling or not filling[place].fits(line, dated):
            filling[place] = _Draft(replace(batch, hour=place[0] * HOUR), person)
            drafts.append(filling[place])
        draft = filling[place]
        draft.lines.append(line)
        draft.size, draft.lead = draft.size + len(line.text) + 1, lead

    tag = base64.b32encode(hashlib.sha256(id.encode()).digest())[:10].decode()
    arrival = f"{to_datetime(arrived):%Y%m%dT%H%M%S}.{arrived % SECOND:09}Z"
    filed = [_finish(stream, draft, f"/{arrival}-{tag}{number:05}") for number, draft in enumerate(drafts)]
    warnings = [
        f"{counts[reason]} of {counts['events']} events {text.replace('SET', 'graven events set ' + stream.name)}"
        for reason, text in _WARNINGS.items()
        if counts[reason]
    ]
    return filed, warnings


def _reasons(rules: Rules, dated: Dated, person: bytes) -> list[str]:
    applies = {
        "untimed": dated.untimed,
        "repeated" if rules.zone else "zoneless": dated.zoneless,
        "unattributed": rules.subject and not person,
    }
    return ["events", dated.assumed, *(reason for reason, holds in applies.items() if holds)]


def _finish(stream: Stream, draft: _Draft, name: str) -> Filed:
    rules, notes = draft.label()
    value = b"".join(line.text + b"\n" for line in draft.lines)
    if rules.gzip and len(compressed := _compress(value)) <= MAX_BATCH:
        value = compressed
    else:
        rules = rules._replace(gzip=False)
    key = hour_prefix(stream.name, draft.batch.hour) + (name + notes).encode()
    return Filed(key, media_type(rules).decode(), value, draft.subject.decode() or stream.unattributed)
