"""The keys, media types and values of batches of versions 1 to 3 (§54.1, §54.5 and §54.7)."""

from __future__ import annotations

import re
import zlib
from collections.abc import Iterator
from dataclasses import dataclass
from io import BytesIO
from typing import NamedTuple

from ..errors import MisfiledError, ProofError
from ..verify.reader import show
from .clocks import END, HOUR, SECOND, civil, to_datetime
from .fields import parse_object
from .times import TEXT_BYTES, Moment, Reading, Rules, can_continue, is_indented, time_of_version1

MAX_BATCH = 1 << 24
MAX_RATIO = 32  # of the lines of a compressed batch to its value

_TYPE = b"application/vnd.graven.events.v"
_PARAMETERS = b"time", b"subject", b"zone", b"layout", b"year", b"list"
_KNOWN_TYPE = re.compile(
    re.escape(_TYPE) + b"([123])" + b"".join(b'(?:; %s="([^"]+)")?' % name for name in _PARAMETERS) + b"(; gzip=1)?"
)
_LATER_TYPE = re.compile(re.escape(_TYPE) + rb"(?:[4-9]|[1-9]\d+)(?:;|\Z)")
_YEAR = re.compile(rb"(?:(?:19[7-9]|2[01]\d)\d(?:-(?:0[1-9]|1[0-2])(?:-\d\d)?)?)?")
_KEY = re.compile(
    rb"events/[^/]+/(\d{4})-(\d\d)-(\d\d)T(\d\d)/(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)([0-5]\d)\.(\d{9})Z-(.*)", re.DOTALL
)
_NOTES = re.compile(
    rb"(?:_d([1-9]\d{0,7}))?_u\d{1,8}y\d{1,8}z\d{1,8}(?:o(-?\d{1,5}))?(r?)(?:c(0|[1-9]\d{0,18})(y?)(z?))?\Z"
)
_HAS_CLOCK = re.compile(rb"\d:\d\d:\d\d")


def check_stream(stream: str) -> str:
    if not isinstance(stream, str) or not re.fullmatch("[A-Za-z0-9][A-Za-z0-9._-]{0,62}", stream):
        raise ValueError(
            f"stream={stream!r:.80}: expected a letter or digit, and then up to 62 of those, '.', '-', '_'"
        )
    return stream


def hour_prefix(stream: str, nanos: int) -> bytes:
    """Return what the keys of an hour's batches begin with, up to their last slash."""
    return f"events/{stream}/{to_datetime(nanos).isoformat()[:13]}".encode()


def media_type(rules: Rules) -> bytes:
    texts = rules.time, rules.subject, rules.zone, rules.layout, rules.year, rules.list
    parameters = b"".join(b'; %s="%s"' % (_PARAMETERS[i], text) for i, text in enumerate(texts) if text)
    return b"%s%d%s%s" % (_TYPE, rules.version, parameters, b"; gzip=1" if rules.gzip else b"")


def parse_rules(text: bytes) -> Rules:
    if found := _KNOWN_TYPE.fullmatch(text):
        version, time, subject, zone, layout, year, wrapper, gzip = found.groups(b"")
        if _YEAR.fullmatch(year) and (version != b"1" or not any((zone, layout, year, wrapper, gzip))):
            return Rules(int(version), time, subject, zone, layout, year, wrapper, bool(gzip))
    if _LATER_TYPE.match(text):
        raise ProofError(f"a newer program has written a batch of events of the type {show(text)}", "version")
    raise MisfiledError(f"a key of the stream is not a batch of events, because its type is {show(text)}")


class Line:
    """An event before it is dated. `members` is None for text."""

    def __init__(self, text: bytes) -> None:
        self.text, self.members = text, parse_object(text)
        self.moments: dict[int, Moment | None] = {}  # by version; valid for one stream's settings and one arrival


class Dated(NamedTuple):
    """The time of an event, and what is doubtful about it. It also serves as the lead of the next line."""

    nanos: int
    untimed: bool = False
    unsure: bool = False
    zoneless: bool = False
    continued: bool = False
    local: bool = False  # it was read with the offset of its batch
    assumed: str = ""


@dataclass
class Batch:
    """What the key and the media type of a batch say. Times and the offset are in nanoseconds."""

    rules: Rules
    arrived: int
    hour: int = 0
    offset: int = 0
    repeated: bool = False
    doubted: bool = False
    lead: Dated | None = None

    @classmethod
    def parse(cls, key: bytes, kind: bytes) -> Batch:
        rules, found = parse_rules(kind), _KEY.fullmatch(key)
        n = [int(digits) for digits in found.groups()[:11]] if found else [0] * 11
        hour, arrived = civil(n[0], n[1], n[2], n[3], 0, 0), civil(n[4], n[5], n[6], n[7], n[8], n[9])
        if not found or hour is None or arrived is None:
            raise MisfiledError(f"the key {show(key)} is not that of a batch of events")
        batch, notes = cls(rules, arrived + n[10], hour), _NOTES.search(found[12])
        if notes and abs(int(notes[2] or 0)) <= 14 * 3600 and int(notes[4] or 0) < END:
            batch.doubted, batch.offset, batch.repeated = bool(notes[1]), int(notes[2] or 0) * SECOND, bool(notes[3])
            batch.lead = Dated(int(notes[4]), unsure=bool(notes[5]), zoneless=bool(notes[6])) if notes[4] else None
        elif rules.version > 1:
            raise MisfiledError(f"the key {show(key)} lacks the notes of a batch of version {rules.version}")
        return batch

    def lines(self, value: bytes) -> Iterator[bytes]:
        text = _gunzip(value) if self.rules.gzip else value
        if len(value) > MAX_BATCH or not text.endswith(b"\n"):
            raise MisfiledError(f"a batch must have 1 to {MAX_BATCH} bytes, and end with a line feed")
        return (line[:-1] for line in BytesIO(text))

    def events(self, value: bytes) -> Iterator[tuple[Line, Dated]]:
        """Yield the events of the batch's value, and raise MisfiledError at one that does not belong there."""
        lead = self.lead
        for number, text in enumerate(self.lines(value), 1):
            if not text:
                raise MisfiledError(f"line {number} is empty")
            line = Line(text)
            dated, lead = self.read(line, lead)
            if not self.hour <= dated.nanos < self.hour + HOUR:
                raise MisfiledError(f"line {number} belongs to the hour {to_datetime(dated.nanos).isoformat()[:13]}")
            yield line, dated

    def read(self, line: Line, lead: Dated | None) -> tuple[Dated, Dated | None]:
        """Return the time of a line, and the lead of the next one."""
        version = self.rules.version
        lead = lead if version > 1 else None
        dated, following = self._read(line, version, lead)
        if not self.doubted or version == 3 or dated.untimed:
            return dated, following
        newer = self._read(line, 3, lead)[0]
        if newer.nanos != dated.nanos and dated.assumed != "two_times":
            dated = dated._replace(unsure=True, assumed="outdated")
        elif newer.unsure and not dated.unsure:
            dated = dated._replace(unsure=True, assumed=newer.assumed)
        else:
            return dated, following
        makes_lead = following and not dated.continued and not is_indented(line.text)
        return dated, dated if makes_lead else following

    def _read(self, line: Line, version: int, lead: Dated | None) -> tuple[Dated, Dated | None]:
        if version == 1 or line.members is not None:
            return self._date(self._moment(line, version)), None
        head, indented = line.text[:TEXT_BYTES], is_indented(line.text)
        if indented and lead:
            reading = Reading(self.rules, self.arrived, version == 3)
            reading.by_layout(head)
            moment = reading.moment and reading.moment._replace(assumed="two_times")
        else:
            moment = self._moment(line, version)
        if not moment and lead and can_continue(head):
            assumed = "two_times" if _HAS_CLOCK.search(head) else ""
            return Dated(lead.nanos, False, lead.unsure or bool(assumed), lead.zoneless, True, False, assumed), lead
        dated = self._date(moment)
        if dated.untimed:
            return dated, None
        return dated, lead if indented else dated

    def _moment(self, line: Line, version: int) -> Moment | None:
        if version in line.moments:
            return line.moments[version]
        if version == 1:
            moment = time_of_version1(line.text, line.members, self.rules.time)
        else:
            reading = Reading(self.rules, self.arrived, version == 3)
            if line.members is None:
                reading.text(line.text[:TEXT_BYTES])
            else:
                reading.object(line.members)
            moment = reading.moment
        line.moments[version] = moment
        return moment

    def _date(self, moment: Moment | None) -> Dated:
        if moment:
            local = moment.zoneless and bool(self.rules.zone)
            nanos, zoneless = (moment.nanos - self.offset, self.repeated) if local else (moment.nanos, moment.zoneless)
            if 0 <= nanos < END:
                return Dated(nanos, False, moment.unsure, zoneless, False, local, moment.assumed)
        return Dated(self.arrived, untimed=True)


def _gunzip(value: bytes) -> bytes:
    """Read one member of RFC 1952, and no more bytes than a batch of this size may have."""
    most, stream = min(MAX_BATCH, MAX_RATIO * len(value)), zlib.decompressobj(31)
    if not value.startswith(b"\x1f\x8b\x08\x00"):
        raise MisfiledError("the gzip of a batch must have a header without optional fields")
    try:
        text = stream.decompress(value, most + 1)
    except zlib.error as error:
        raise MisfiledError(f"the gzip of a batch is invalid: {error}") from None
    if len(text) > most or not stream.eof or stream.unused_data:
        raise MisfiledError(f"the gzip of a batch must be one whole member with at most {most} bytes")
    return text
