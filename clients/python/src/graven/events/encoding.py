"""Turns lines and values into events, and gives a value a time unless it has one."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from datetime import date
from typing import Literal, NamedTuple

from .batches import MAX_BATCH, Batch, Line
from .binary import is_binary
from .clocks import to_datetime
from .fields import has

MAX_EVENTS, MAX_BYTES = 50_000, 16 << 20  # of one call, with a line feed after each event
MAX_STAMP = 256  # bytes that a time adds

# These fields date a line of a log, but in a program's value they rather belong to the thing that it is about.
OTHER_TIMES = b"""published created_at createdAt date Date CreationTime CreationDate createdDateTime date_create
    start_time StartUTC""".split()
# It ends an object. Of the members with one name, only the last can date an event.
_WITHOUT_OTHER_TIMES = b"".join(b',"%s":null' % name for name in OTHER_TIMES) + b"}"


class Event(NamedTuple):
    """An event before it is filed. A record of a logger has the time `at`, whatever its fields are called."""

    text: bytes
    kind: Literal["line", "value", "record"] = "line"
    at: int | None = None  # None means the moment of the call

    def check(self) -> Event:
        most = MAX_BATCH - 1 - (0 if self.kind == "line" else MAX_STAMP)
        if not self.text.strip(b" \t\r\n"):
            raise ValueError("the line is empty or blank")
        if b"\n" in self.text:
            raise ValueError("the line has a line feed; pass each line without its end, or put the text into a dict")
        if self.kind == "line" and is_binary(self.text):
            raise ValueError("the line is binary data; pass text or a dict")
        if len(self.text) > most:
            raise ValueError(f"the event has {len(self.text)} bytes, but the limit is {most}")
        return self

    def line(self, batch: Batch) -> Line:
        """Return the event as a batch with some rules stores it. A member of the caller is never replaced."""
        line = Line(self.text)
        if self.kind == "line":
            return line
        dated, at = batch.read(line, None)[0], batch.arrived if self.at is None else self.at
        timed = not dated.untimed and (self.kind == "value" or dated.nanos == at)
        field = batch.rules.time or (b"time" if self.kind == "value" else b"@timestamp")  # that one precedes all others
        misdated = False
        if self.kind == "value" and timed and not batch.rules.time and any(has(line.members, f) for f in OTHER_TIMES):
            own = batch.read(Line(self.text[:-1] + _WITHOUT_OTHER_TIMES), None)[0]
            misdated = own.untimed or own.nanos != dated.nanos and not (own.unsure or own.zoneless or own.local)
            timed, at = not misdated, at if own.untimed else own.nanos
            field = b"@timestamp" if has(line.members, field) else field
        if not timed and not has(line.members, field):
            line = _stamped(line, field, at)
            dated = batch.read(line, None)[0]
        certain = misdated or self.kind == "record"
        disputed = certain and not batch.rules.time and dated.unsure and abs(dated.nanos - at) < 1000
        if disputed and not has(line.members, b"@t"):  # no field after that one counts as a time
            line = _stamped(line, b"@t", at)
        return line


def _stamped(line: Line, field: bytes, nanos: int) -> Line:
    stamp = to_json({field.decode(): spell_time(nanos)})
    return Line(stamp if line.text == b"{}" else stamp[:-1] + b"," + line.text[1:])


def spell_time(nanos: int) -> str:
    return to_datetime(nanos).strftime("%Y-%m-%dT%H:%M:%S.%fZ")


def _convert(value: object) -> object:
    if isinstance(value, date):
        return value.isoformat()
    if isinstance(value, Mapping):
        return dict(value)
    raise TypeError(f"a value of the type {type(value).__name__} cannot become JSON")


_encode = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":"), default=_convert).encode


def to_json(value: object) -> bytes:
    return _encode(value).encode(errors="backslashreplace")  # half of a surrogate pair becomes an escape of JSON


def encode(event: object) -> Event:
    """Return a line or a value as an event that is not checked yet."""
    if isinstance(event, str):
        return Event(event.encode())
    if isinstance(event, (bytes, bytearray, memoryview)):
        return Event(bytes(event))
    if not isinstance(event, Mapping):
        raise TypeError(f"an event must be a str, bytes or a dict, not {type(event).__name__}")
    try:
        return Event(to_json(event), "value")
    except RecursionError:
        raise ValueError("the event is nested too deeply") from None


def encode_all(events: Iterable[object]) -> list[Event]:
    if isinstance(events, (str, bytes, bytearray, memoryview, Mapping)):
        raise TypeError(f"events must be a list of events, not one {type(events).__name__}")
    encoded: list[Event] = []
    size = 0
    for number, event in enumerate(events):
        try:
            encoded.append(encode(event).check())
        except (TypeError, ValueError) as error:
            raise (TypeError if isinstance(error, TypeError) else ValueError)(f"event {number}: {error}") from None
        size += len(encoded[-1].text) + 1
        if size > MAX_BYTES or number == MAX_EVENTS:
            raise ValueError(f"a call takes {MAX_EVENTS} events and {MAX_BYTES} bytes; divide them, or use a writer")
    if not encoded:
        raise ValueError("a call takes at least one event")
    return encoded
