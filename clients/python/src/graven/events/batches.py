"""The keys, media types and values of batches of versions 1 to 4 (§54.1, §54.5, §54.7, §54.8 and §58)."""

from __future__ import annotations

import re
import zlib
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from io import BytesIO
from typing import NamedTuple

from ..errors import MisfiledError, ProofError
from ..verify.reader import show
from .clocks import END, HOUR, SECOND, to_datetime
from .fields import parse_object
from .keys import parse_hour_key
from .spans import IN_SECONDS, Dates, Span, covers, guessed, hour_at, instant, parse_note
from .times import TEXT_BYTES, Moment, Reading, Rules, can_continue, is_indented, time_of_version1

MAX_BATCH = 1 << 24
MAX_RATIO = 32  # of the lines of a compressed batch to its value
MAX_TYPE = 255  # bytes of a media type
STORED_TIMES = 4  # the version of a batch that stores the times which its writer chose

_TYPE = b"application/vnd.graven.events.v"
_PARAMETERS = b"time", b"subject", b"zone", b"layout", b"year", b"list"
_GZIP, _SHARED = b"; gzip=1", b"; shared=1"
_KNOWN_TYPE = re.compile(
    re.escape(_TYPE)
    + b"([1-4])"
    + b"".join(b'(?:; %s="([^"]+)")?' % name for name in _PARAMETERS)
    + b"(?:(%s)|(%s))?" % (_GZIP, _SHARED)
)
_LATER_TYPE = re.compile(re.escape(_TYPE) + rb"(?:[5-9]|[1-9]\d+)(?:;|\Z)")
_YEAR = re.compile(rb"(?:(?:19[7-9]|2[01]\d)\d(?:-(?:0[1-9]|1[0-2])(?:-\d\d)?)?)?")
_KEY = re.compile(rb"events/[^/]+/(.*)", re.DOTALL)
_NOTES = re.compile(
    rb"(?:_d([1-9]\d{0,7}))?_u(\d{1,8})y(\d{1,8})z(\d{1,8})(?:o(-?\d{1,5}))?(r?)(?:c(0|[1-9]\d{0,18})(y?)(z?))?\Z"
)
_STORED = re.compile(rb"(0|[1-9]\d{0,18})(?:,([^\t]*))?\t")
_HAS_CLOCK = re.compile(rb"\d:\d\d:\d\d")


def check_stream(stream: str) -> str:
    if not isinstance(stream, str) or not re.fullmatch("[A-Za-z0-9][A-Za-z0-9._-]{0,62}", stream):
        raise ValueError(
            f"stream={stream!r:.80}: expected a letter or digit, and then up to 62 of those, '.', '-', '_'"
        )
    return stream


def media_type(rules: Rules) -> bytes:
    texts = rules.time, rules.subject, rules.zone, rules.layout, rules.year, rules.list
    parameters = b"".join(b'; %s="%s"' % (_PARAMETERS[i], text) for i, text in enumerate(texts) if text)
    return b"%s%d%s%s" % (_TYPE, rules.version, parameters, _GZIP * rules.gzip + _SHARED * rules.shared)


def check_not_later(kind: bytes) -> None:
    if _LATER_TYPE.match(kind):
        raise ProofError(f"a newer program has written a batch of events of the type {show(kind)}", "version")


def _known_rules(text: bytes) -> Rules | None:
    if found := _KNOWN_TYPE.fullmatch(text):
        version, time, subject, zone, layout, year, wrapper, gzip, shared = found.groups(b"")
        fits_version = version != b"1" or not any((zone, layout, year, wrapper, gzip))
        if _YEAR.fullmatch(year) and fits_version and (not shared or subject and int(version) == STORED_TIMES):
            return Rules(int(version), time, subject, zone, layout, year, wrapper, bool(gzip), bool(shared))
    return None


def is_shared_type(text: bytes) -> bool:
    return text.endswith(_SHARED) and _known_rules(text) is not None


def parse_rules(text: bytes) -> Rules:
    if rules := _known_rules(text):
        return rules
    check_not_later(text)
    raise MisfiledError(f"a key of the stream is not a batch of events, because its type is {show(text)}")


class Line:
    """An event before it is dated. `members` is None for text."""

    def __init__(self, text: bytes) -> None:
        self.text = text
        self._parsed = False
        self._members: dict[bytes, bytes] | None = None
        self.moments: dict[int, Moment | None] = {}  # by version; valid for one stream's settings and one arrival

    @property
    def members(self) -> dict[bytes, bytes] | None:
        """They are parsed on first use, because a search rules out most lines by their bytes."""
        if not self._parsed:
            self._members, self._parsed = parse_object(self.text), True
        return self._members


class Dated(NamedTuple):
    """The time of an event, and what is doubtful about it. It also serves as the lead of the next line."""

    nanos: int
    untimed: bool = False
    unsure: bool = False
    zoneless: bool = False
    continued: bool = False
    local: bool = False  # it was read with the offset of its batch
    assumed: str = ""
    others: Span = ()  # the further times that its writer has stored

    @property
    def doubtful(self) -> bool:
        return self.untimed or self.unsure or self.zoneless or bool(self.others)

    @property
    def span(self) -> Span:
        """All times that the event may have."""
        return guessed(instant(self.nanos), self.untimed or self.unsure, self.zoneless), *self.others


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
    span: Span = (Dates(),)  # without notes, only the events tell their times

    @classmethod
    def parse(cls, key: bytes, kind: bytes) -> Batch:
        rules, found = parse_rules(kind), _KEY.fullmatch(key)
        parts = parse_hour_key(found[1]) if found else None
        if not parts:
            raise MisfiledError(f"the key {show(key)} is not that of a batch of events")
        batch = cls(rules, parts.arrived, parts.hour)
        if not batch._parse_notes(parts.suffix):
            if rules.version > 1:
                raise MisfiledError(f"the key {show(key)} lacks the notes of a batch of version {rules.version}")
            batch.doubted = True  # its writer knew none of the doubts of version 3
        return batch

    def _parse_notes(self, suffix: bytes) -> bool:
        if self.rules.version == STORED_TIMES:
            self.span = parse_note(suffix, self.hour) or ()
            return bool(self.span)
        notes = _NOTES.search(suffix)
        if not notes:
            return False
        doubts, untimed, unsure, zoneless, offset, repeated, lead, lead_unsure, lead_zoneless = notes.groups(b"")
        if abs(int(offset or 0)) > 14 * 3600 or int(lead or 0) >= END:
            return False
        self.doubted, self.offset, self.repeated = bool(doubts), int(offset or 0) * SECOND, bool(repeated)
        self.lead = Dated(int(lead), unsure=bool(lead_unsure), zoneless=bool(lead_zoneless)) if lead else None
        self.span = [guessed(hour_at(self.hour), self.doubted or int(untimed) + int(unsure) > 0, int(zoneless) > 0)]
        return True

    def lines(self, value: bytes) -> Iterator[bytes]:
        text = _gunzip(value) if self.rules.gzip else value
        if len(value) > MAX_BATCH or not text.endswith(b"\n"):
            raise MisfiledError(f"a batch must have 1 to {MAX_BATCH} bytes, and end with a line feed")
        return (line[:-1] for line in BytesIO(text))

    def events(
        self, value: bytes, needed: Callable[[bytes], bool] | None = None
    ) -> Iterator[tuple[Line, Dated] | None]:
        """Yield the event of each line, or None if it is erased. One that does not belong here is a MisfiledError.

        A line that is not `needed` may get the start of the batch's hour in place of its time, unchecked.
        """
        lead, unread = self.lead, []
        for number, text in enumerate(self.lines(value), 1):
            if self.rules.shared and not text:
                yield None
                continue
            if self.rules.version == STORED_TIMES:
                line, dated = self._read_stored(number, text)
            elif needed and not needed(text):
                line, dated = Line(text), Dated(self.hour)
                unread.append(text)
            else:
                line = Line(text)
                for earlier in unread if unread and line.members is None else ():  # only a text depends on them
                    lead = self.read(Line(earlier), lead)[1]
                unread.clear()
                dated, lead = self.read(line, lead)
            if not line.text:
                raise MisfiledError(f"line {number} is empty")
            if not self.hour <= dated.nanos < self.hour + HOUR:
                raise MisfiledError(f"line {number} belongs to the hour {to_datetime(dated.nanos).isoformat()[:13]}")
            yield line, dated

    def _read_stored(self, number: int, text: bytes) -> tuple[Line, Dated]:
        times = _STORED.match(text)
        others = IN_SECONDS.parse(times[2], int(times[1])) if times and times[2] is not None else ()
        if not times or others is None:
            raise MisfiledError(f"line {number} has malformed times")
        if others and not covers(self.span, others):
            raise MisfiledError(f"line {number} may have a time that the key leaves out")
        return Line(text[times.end() :]), Dated(int(times[1]), others=others)

    def read(self, line: Line, lead: Dated | None) -> tuple[Dated, Dated | None]:
        """Return the time of a line by the rules of versions 1 to 3, and the lead of the next one."""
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
