"""Sorts the events of one transaction into batches, by hour and by data subject, as the Go libraries do."""

from __future__ import annotations

import base64
import hashlib
import zlib
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from ..content import MAX_INLINE
from ..verify.encryption import OVERHEAD
from .batches import MAX_BATCH, MAX_RATIO, STORED_TIMES, Batch, Dated, Line, media_type
from .clocks import END, HOUR, SECOND
from .encoding import Event
from .fields import subject
from .keys import hour_key, stream_prefix
from .pointers import POINTER_TYPE, Pointer
from .spans import IN_SECONDS, MAX_OFFSET, Span, covers, hour_at, instant, rounded, spell_note
from .times import Rules
from .timing import Timing, choose, read_local
from .zones import load_zone

_BATCH_SIZE = MAX_INLINE - OVERHEAD
_NEGLIGIBLE = 300 * SECOND  # a span within this distance of its time gets no warning
_EMPTY_BLOCK, _LAST_BLOCK = b"\x00\x00\x00\xff\xff", b"\x03\x00"  # of DEFLATE

# What the events of each warning do. SET stands for the command that changes the stream.
_WARNINGS = {
    "untimed": "are possible matches for any earlier dates, because they have no time that could be read; name its "
    'field with "SET --time-field FIELD", and an unusual form with --time-layout',
    "zoneless": "are possible matches for 14 hours around their time, because that has no zone; name it for later "
    'events with "SET --zone ZONE"',
    "yearless": "are possible matches for all earlier years, because their time has no year; log the year, or name it "
    'for later events with "SET --year YYYY-MM"',
    "unsure": "are possible matches for more than one time; say which is theirs for later events with "
    '"SET --time-field FIELD", --time-layout or --zone',
    "unattributed": "name no data subject in the stream's field for it, so erasing a person does not reach them",
}


class Stream(NamedTuple):
    """How the events of a stream must be filed, as its server says."""

    name: str
    rules: Rules
    takes: int = 0  # the newest version of batches that the vault takes
    retention_class: str = ""
    unattributed: str = ""  # the data subject of events that name none
    pointers: bool = False  # each doubtful batch needs one

    def reading(self, arrived: int) -> Batch:
        """Return the newest rules by which the vault takes events."""
        if self.rules.version == 2 and self.takes >= 3:
            return Batch(self.rules._replace(version=3), arrived)
        return Batch(self.rules, arrived, doubted=True)


class Filed(NamedTuple):
    """A batch or a pointer that is ready to be put."""

    key: bytes
    type: str
    value: bytes
    subject: str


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
    timings: list[Timing] = field(default_factory=list)
    stores_times: bool = False  # the rules would give some event another timing
    time_bytes: int = 0  # a bound on what the times then add

    def fits(self, line: Line, dated: Dated, timing: Timing) -> bool:
        """Report whether it has space for a line, and whether the line before would leave that its time."""
        stores_times = self.stores_times or not timing.equals(Timing.ruled(dated))
        if self.size + len(line.text) + (self.time_bytes + timing.size if stores_times else 0) >= _BATCH_SIZE:
            return False
        probe = self.batch.read(line, self.lead)[0] if self.lead else dated
        return not probe.continued and probe.assumed != "two_times" and probe.untimed == dated.untimed

    def add(self, line: Line, dated: Dated, timing: Timing, lead: Dated | None) -> None:
        self.lines.append(line)
        self.timings.append(timing)
        self.size, self.time_bytes, self.lead = self.size + len(line.text) + 1, self.time_bytes + timing.size, lead
        self.stores_times = self.stores_times or not timing.equals(Timing.ruled(dated))

    def with_times(self) -> tuple[Rules, bytes, bytes]:
        """Return the rules, the notes and the value of a batch that stores its times."""
        span, lines = [hour_at(self.batch.hour)], []
        for number, timing in enumerate(self.timings):
            others = rounded(timing.others, SECOND)
            ranges = b"," + IN_SECONDS.spell(others, timing.at) if others else b""
            lines.append(b"%d%s\t%s\n" % (timing.at, ranges, self.lines[number].text))
            if not covers(span, others):
                span = rounded(span + others, HOUR)
        return self.batch.rules._replace(version=STORED_TIMES), spell_note(span, self.batch.hour), b"".join(lines)

    def _read(self, rules: Rules, doubted: bool = False) -> list[Dated]:
        batch, lead, times = replace(self.batch, rules=rules, doubted=doubted), None, []
        for line in self.lines:
            dated, lead = batch.read(line, lead)
            times.append(dated)
        return times

    def by_rules(self) -> tuple[Rules, bytes, bytes]:
        """Return the lowest version that gives the events their times, the notes of the key, and the value."""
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
        return rules, (notes + "r" * self.batch.repeated).encode(), b"".join(line.text + b"\n" for line in self.lines)


def file_events(stream: Stream, events: Iterable[Event], id: str, arrived: int) -> tuple[list[Filed], list[str]]:
    """Return the batches with their pointers, and the warnings. They depend on nothing else."""
    load_zone(stream.rules.zone.decode())  # an unknown one fails the first call, and not only one with a local time
    batch = stream.reading(arrived)
    drafts: list[_Draft] = []
    filling: dict[tuple[int, bytes, int, bool], _Draft] = {}
    counts: Counter[str] = Counter()
    for event in events:
        line = event.line(batch)
        dated, lead = read_local(batch, line)  # no event takes the time of the one before it
        timing = choose(batch, line, dated)
        if stream.takes < STORED_TIMES or len(line.text) + timing.size >= MAX_BATCH or not 0 <= timing.at < END:
            timing = Timing.ruled(dated)
        person = subject(line.members, batch.rules.subject)
        counts.update(["events", _doubt(batch, dated, timing)])
        counts["unattributed"] += bool(batch.rules.subject and not person)
        place = timing.at // HOUR, person, batch.offset, batch.repeated
        if place not in filling or not filling[place].fits(line, dated, timing):
            filling[place] = _Draft(replace(batch, hour=place[0] * HOUR), person)
            drafts.append(filling[place])
        filling[place].add(line, dated, timing, lead)

    tag = base64.b32encode(hashlib.sha256(id.encode()).digest())[:10]
    filed = [_finish(stream, draft, b"%s%05d" % (tag, number)) for number, draft in enumerate(drafts)]
    warnings = [
        f"{counts[reason]} of {counts['events']} events {text.replace('SET', 'graven events set ' + stream.name)}"
        for reason, text in _WARNINGS.items()
        if counts[reason]
    ]
    return filed + (_pointers(stream, filed, arrived, tag) if stream.pointers else []), warnings


def _doubt(batch: Batch, dated: Dated, timing: Timing) -> str:
    """Return the reason of the warning about an event's time, or nothing."""
    if not timing.others or covers([instant(timing.at).widened(_NEGLIGIBLE)], timing.others):
        return ""
    if dated.untimed and timing.at == batch.arrived:
        return "untimed"
    if dated.assumed == "yearless":
        return "yearless"
    in_any_zone = Timing(timing.at, [instant(timing.at).widened(MAX_OFFSET)])
    return "zoneless" if not batch.rules.zone and timing.equals(in_any_zone) else "unsure"


def _finish(stream: Stream, draft: _Draft, name: bytes) -> Filed:
    rules, notes, value = draft.with_times() if draft.stores_times else draft.by_rules()
    if rules.gzip and len(compressed := _compress(value)) <= MAX_BATCH:
        value = compressed
    else:
        rules = rules._replace(gzip=False)
    key = hour_key(stream_prefix(stream.name), draft.batch.hour, draft.batch.arrived, name + notes)
    return Filed(key, media_type(rules).decode(), value, draft.subject.decode() or stream.unattributed)


def _pointers(stream: Stream, batches: list[Filed], arrived: int, tag: bytes) -> list[Filed]:
    """Return one pointer for each hour that has a doubtful batch."""
    spans: dict[int, Span] = {}
    for filed in batches:
        batch = Batch.parse(filed.key, filed.type.encode())
        if not covers([hour_at(batch.hour)], batch.span):
            spans[batch.hour] = rounded([*spans.get(batch.hour, ()), *batch.span], HOUR)
    keys = (Pointer(hour, spans[hour]).key(stream.name, arrived, tag) for hour in sorted(spans))
    return [Filed(key, POINTER_TYPE, b"", stream.unattributed) for key in keys]
