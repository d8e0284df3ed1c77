"""Sorts the events of one transaction into batches, by hour and by data subject, as the Go libraries do."""

from __future__ import annotations

import base64
import hashlib
import zlib
from collections import Counter
from collections.abc import Iterable
from dataclasses import replace
from typing import NamedTuple

from .batches import MAX_BATCH, MAX_RATIO, STORED_TIMES, Batch, Dated, media_type
from .clocks import END, HOUR, SECOND
from .drafts import Draft
from .encoding import Event
from .fields import subject
from .keys import hour_key, stream_prefix
from .pointers import POINTER_TYPE, Pointer
from .sharing import share
from .spans import MAX_OFFSET, Span, covers, hour_at, instant, rounded
from .times import Rules
from .timing import Timing, choose, read_local
from .zones import load_zone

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
    shares: bool = False  # the vault takes shared batches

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


def file_events(stream: Stream, events: Iterable[Event], id: str, arrived: int) -> tuple[list[Filed], list[str]]:
    """Return the batches with their pointers, and the warnings. They depend on nothing else."""
    load_zone(stream.rules.zone.decode())  # an unknown one fails the first call, and not only one with a local time
    batch = stream.reading(arrived)
    drafts: list[Draft] = []
    filling: dict[tuple[int, bytes, int, bool], Draft] = {}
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
            filling[place] = Draft(replace(batch, hour=place[0] * HOUR), person)
            drafts.append(filling[place])
        filling[place].add(line, dated, timing, lead)

    if stream.shares:
        drafts = share(drafts, batch.rules)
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


def _finish(stream: Stream, draft: Draft, name: bytes) -> Filed:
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
