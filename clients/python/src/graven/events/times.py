"""Chooses among the times of an event (§54.3, §54.6 and §54.7). This is part of the stored format."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import NamedTuple

from .clocks import DAY, HOUR, SECOND, civil, parse_calendar, parse_epoch, to_datetime
from .fields import content, leading_names, parse_object, values
from .layouts import Written, ends_word

TEXT_BYTES = 8192  # no rule reads further

_FIRST_FIELDS = b"""@timestamp timestamp time ts Timestamp Time eventTime event_time requestReceivedTimestamp
    __REALTIME_TIMESTAMP timeUnixNano timereported ISODATE published created_at createdAt datetime date @t""".split()
_LATER_FIELDS = b"""CreationTime CreationDate TimeCreated.value TimeCreated TimeCreated.SystemTime
    System.TimeCreated.SystemTime Event.System.TimeCreated.SystemTime Event.System.TimeCreated.@SystemTime
    Event.System.TimeCreated.#attributes.SystemTime EventTime UtcTime TimeGenerated activityDateTime createdDateTime
    eventTimestamp event_timestamp id.time t.$date ts.$date asctime timeMillis instant.epochSecond record.time.timestamp
    time_iso8601 time_local start_time StartUTC EdgeStartTimestamp unixTime timeStamp TimeStamp TIMESTAMP dateTime
    DateTime Datetime Date _time occurred_at date_create When t""".split()
_RANKED_FIELDS = [b"@timestamp", b"@t", *_FIRST_FIELDS[1:-1], *_LATER_FIELDS]
_START_FIELDS = b"requestReceivedTimestamp start_time StartUTC EdgeStartTimestamp".split()

_AMERICAN, _EITHER_ORDER = b"%m/%d/%Y %T %p", (b"%m/%d/%Y %T", b"%d/%m/%Y %T")
_NUMBER_LAYOUTS = (
    b"%FT%T|%F %T|%d/%b/%Y:%T|%Y/%m/%d %T|%Y.%m.%d %T|%F, %T|%F-%H.%M.%S|%Y/%m/%d - %T|%d/%b/%Y %T|%d-%b-%Y %T|"
    b"%d %b %Y %T|%Y %b %d %T|%d.%m.%Y %T|%m/%d/%Y %T %p|%m/%d/%Y %T|%d/%m/%Y %T|%Y%m%dT%H%M%S|%Y%m%d %T|%Y%m%d-%T|"
    b"%d %b %T"
).split(b"|")
_NAME_LAYOUTS = b"%b %d %Y %T|%b %d, %Y %T|%b %d %T %Y|%b %d %T %z %Y|%b %d %T".split(b"|")
_NAME_LAYOUTS_3 = [b"%b %d %T %p %Y", b"%b %d %T %p %z %Y", *_NAME_LAYOUTS]
_START_LAYOUTS = b"%s|[%s]|/Date(%s|%y%m%d %T|%y%m%d %H%M%S|%m-%d %T.%f|I%m%d %T|W%m%d %T|E%m%d %T|F%m%d %T".split(b"|")
_VALUE_LAYOUTS = b"%s|%F time=%T|%a %b %d %T %Y".split(b"|")
_TIME_NAMES = b"""audit( SystemTime= time= ts= timestamp= @timestamp= t= eventtime= datetime= date=
    "timestamp": "time": "ts":""".split()
_CEF_NAMES = b"rt= devTime= end= start= startTime= *eventtime= *utcTime=".split()
_HOMONYMS = {b"Asia/Manila": b"PST", b"America/Havana": b"CDT", b"Cuba": b"CDT"}

_FIRST_WORD = re.compile(rb"(?:<\d+>(?:1 )?)?([^ ]*)")
_CEF = re.compile(rb"(?:<\d+>)? *(?:[^ ]+ +){0,2}(?:CEF|LEEF): ?\d")
_MENTION = re.compile(
    rb"(?:Exception|Error): |'\Z| [a-z]+ [a-z]+:? | (?:at|on|since|until|from|to|before|after|is|was|of|by|than) \"?\Z"
)
_INDENT = re.compile(rb"\t|  +(?! |TRACE|DEBUG|INFO|NOTICE|WARN|ERROR|FATAL)")
_CLOCK, _NUMBERED = re.compile(rb"(?:\d[\d/.-]*[ T])?\d+:\d\d:\d\d"), re.compile(rb"[<\[]?\d")
_KNOWN_START = re.compile(rb"(?<![A-Za-z0-9])[0-9JFMASOND]")
_LAYOUT_START = re.compile(rb"(?<!\d)\d|(?<![ \t])[ \t]|[^\d \t]")


class _Fields:
    """Known fields in the order in which they are tried."""

    def __init__(self, fields: list[bytes]) -> None:
        self._fields = fields
        self._ranks: dict[bytes, list[int]] = {}
        for rank, field in enumerate(fields):
            for name in leading_names(field):
                self._ranks.setdefault(name, []).append(rank)

    def of(self, members: dict[bytes, bytes] | None) -> list[bytes]:
        """Return those that an object may have."""
        ranks = {rank for name in self._ranks.keys() & (members or {}).keys() for rank in self._ranks[name]}
        return [self._fields[rank] for rank in sorted(ranks)]


_VERSION_1, _VERSION_2, _VERSION_3 = map(_Fields, (_FIRST_FIELDS, _FIRST_FIELDS + _LATER_FIELDS, _RANKED_FIELDS))


def known_fields(members: dict[bytes, bytes]) -> list[bytes]:
    """Return those fields of an object in which a stream without a time field looks for the time."""
    return _VERSION_3.of(members)


class Rules(NamedTuple):
    """What the media type of a batch says."""

    version: int = 1
    time: bytes = b""
    subject: bytes = b""
    zone: bytes = b""
    layout: bytes = b""
    year: bytes = b""
    list: bytes = b""
    gzip: bool = False
    shared: bool = False  # its lines have several data subjects, and an erased event is an empty line


class Moment(NamedTuple):
    """A time that an event offers. `assumed` is what its date rests on, as the reason of a writer's warning."""

    nanos: int  # if it is zoneless, as if it were in UTC
    zoneless: bool = False
    assumed: str = ""

    @property
    def unsure(self) -> bool:
        return self.assumed not in ("", "year_set")

    def contradicted_by(self, other: Moment) -> bool:
        allowed = 300 * SECOND + (14 * HOUR if self.zoneless or other.zoneless else 0)
        return not other.unsure and abs(self.nanos - other.nanos) > allowed


def time_of_version1(line: bytes, members: dict[bytes, bytes] | None, field: bytes) -> Moment | None:
    if members is None:
        word = _FIRST_WORD.match(line)
        calendar = parse_calendar(word[1]) if word else None
        return Moment(*calendar) if calendar else None
    for name in [field] if field else _VERSION_1.of(members):
        for text in map(content, values(members, name)):
            if calendar := parse_calendar(text):
                return Moment(*calendar)
            if nanos := parse_epoch(text):
                return Moment(nanos)
    return None


def is_indented(line: bytes) -> bool:
    return bool(_INDENT.match(line))


def _is_cef(text: bytes) -> bool:
    return b"EF:" in text and bool(_CEF.match(text))


def _is_mention(before: bytes) -> bool:
    return not before.endswith(b"[") and bool(_MENTION.search(before))


def can_continue(line: bytes) -> bool:
    """Report whether a text without a time may belong to the line before it."""
    if is_indented(line):
        return True
    if _NUMBERED.match(line) or _is_cef(line):
        return False
    clock = _CLOCK.search(line[:64])
    return not clock or _is_mention(line[: clock.start()])


def _after_name(line: bytes, name: bytes) -> int | None:
    """Return the offset after the first occurrence of a name that begins a word outside quotation marks."""
    anywhere, name = name.startswith(b"*"), name.removeprefix(b"*")
    at, quoted = 0, False
    last = line.rfind(name)
    while at <= last:
        if not quoted and (anywhere or at == 0 or line[at - 1] in b" \t|,;>=^{") and line.startswith(name, at):
            return at + len(name)
        quoted ^= line[at] == ord('"')
        at += 2 if line[at] == ord("\\") else 1
    return None


class Reading:
    """Collects the time of one event in `moment`. The first plausible time wins, or else the first one.

    A method that offers times reports whether one was plausible.
    """

    def __init__(self, rules: Rules, arrived: int, version3: bool) -> None:
        self._rules, self._arrived, self._version3 = rules, arrived, version3
        self._named = False  # the settings say where the time is, so an implausible number counts too
        self.moment: Moment | None = None

    def _another(self) -> Reading:
        return Reading(self._rules, self._arrived, True)

    def _offer(self, moment: Moment, epoch: bool) -> bool:
        seconds, arrived = moment.nanos // SECOND, self._arrived // SECOND
        late = arrived >= 10**9 and seconds > arrived + 366 * DAY // SECOND
        plausible = seconds >= (10**9 if epoch else 631152000) and not late
        if plausible or (self._named or not epoch) and not self.moment:
            self.moment = moment
        return plausible

    def _doubt(self, why: str) -> None:
        if self.moment and not self.moment.unsure:
            self.moment = self.moment._replace(assumed=why)

    def _resolve(self, w: Written) -> Moment | None:
        """Check the ranges of a time, and give it a year if it has none."""
        if w.epoch:
            return Moment(w.nanos)
        offset = None if _HOMONYMS.get(self._rules.zone) == w.zone_name else w.offset
        hour = w.hour % 12 + (12 if w.half == b"p" else 0) if w.half and w.hour <= 12 else w.hour
        month, day, year, assumed, limit = w.month, w.day, self._rules.year, "", None
        if w.year is not None:
            years = range(w.year, w.year + 1)
        elif year:
            first_month = int(year[5:7] or 0)
            if not month and not day:
                month, day = first_month, int(year[8:10] or 0)
            first = int(year[:4]) + (month < first_month)
            years, assumed = range(first, first + 1), "year_set"
        else:
            limit = self._arrived + 48 * HOUR
            last = to_datetime(limit).year
            years, assumed = range(last, last - 9, -1), "yearless"
        for candidate in years:
            nanos = civil(candidate, month, day, hour, w.minute, w.second, (offset or 0) * 60)
            if nanos is not None and (limit is None or nanos <= limit):
                return Moment(nanos + w.nanos, offset is None, assumed if assumed == "yearless" else w.doubt or assumed)
        return None

    def object(self, members: dict[bytes, bytes]) -> None:
        field = self._rules.time
        if field:
            self._named = True
            self._field(members, field)
        elif self._version3:
            self.ranked(members)
        else:
            any(self._known_field(members, name) for name in _VERSION_2.of(members))
        if self._version3 and field in (b"", b"time") and b"@borrowed" in members:
            sources = set(map(content, values(members, b"@borrowed")))
            observed = b"observedTime" in sources
            if not self._in_record(members) if observed else not field and b"@wrapper" in sources:
                self._doubt("borrowed")

    def _field(self, members: dict[bytes, bytes] | None, field: bytes) -> bool:
        return any(self._value(content(value)) for value in values(members, field))

    def _known_field(self, members: dict[bytes, bytes] | None, field: bytes) -> Moment | None:
        """Return the field's time if it is plausible."""
        if not self._field(members, field) or not self.moment:
            return None
        if field in (b"CreationTime", b"UtcTime"):
            self.moment = self.moment._replace(zoneless=False)
        return self.moment

    def _value(self, text: bytes) -> bool:
        if self.by_layout(text):
            return True
        if calendar := parse_calendar(text):
            return self._offer(Moment(*calendar), False)
        if nanos := parse_epoch(text):
            return self._offer(Moment(nanos), True)
        return self._header(text) is not None

    def ranked(self, members: dict[bytes, bytes] | None) -> bytes:
        """Offer the known fields, and compare the first plausible time with its rivals. Return its field."""
        fields = iter(_VERSION_3.of(members))
        chosen = next((field for field in fields if self._known_field(members, field)), b"")
        for field in fields if chosen != b"@t" else ():
            rival = None if field in _START_FIELDS else self._another()._known_field(members, field)
            if rival and self.moment and self.moment.contradicted_by(rival):
                self._doubt("two_fields")
                break
            if rival and field == b"@t":
                break
        return chosen

    def _in_plain_field(self, members: dict[bytes, bytes] | None) -> Moment | None:
        """Return the time of an object, unless its field, like created_at, may be that of something else."""
        other = self._another()
        return other.moment if other.ranked(members) in _RANKED_FIELDS[:9] else None

    def _in_body(self, value: bytes) -> Moment | None:
        text = content(value)
        members = parse_object(text)
        if members is not None:
            return self._in_plain_field(members)
        other = self._another()
        if not (value.startswith(b'"') and other._unnamed_text(text[:TEXT_BYTES]) and other.moment):
            return None
        mentioned = not re.match(rb"[<\[]?\d", text)  # the text may only speak of that time
        if mentioned and self.moment and other.moment.contradicted_by(self.moment):
            other._doubt("borrowed")
        return other.moment

    def _in_record(self, members: dict[bytes, bytes]) -> bool:
        """Replace the observed time of a record of OpenTelemetry by a plausible one from its body or attributes."""
        body = next(filter(None, map(self._in_body, values(members, b"body"))), None)
        objects = map(parse_object, values(members, b"attributes"))
        other = next(filter(None, map(self._in_plain_field, objects)), None)
        chosen = body or other
        if not chosen:
            return False
        self.moment = chosen._replace(assumed="borrowed") if chosen.assumed == "two_fields" else chosen
        if body and other and body.contradicted_by(other):
            self._doubt("borrowed")
        return True

    def text(self, line: bytes) -> None:
        self._named = True
        if not (self._rules.time and self._by_names(line, [self._rules.time + b"="])):
            self._named = False
            self._unnamed_text(line)

    def _unnamed_text(self, line: bytes) -> bool:
        if self.by_layout(line):
            return True
        end = self._header(line)
        if _is_cef(line[end or 0 :]) and self._by_names(line, _CEF_NAMES):
            return True
        return end is not None or self._by_names(line, _TIME_NAMES)

    def by_layout(self, text: bytes) -> bool:
        if not self._rules.layout:
            return False
        text = text[:TEXT_BYTES]
        return any(self._own_layout_at(text, start.start()) for start in _LAYOUT_START.finditer(text))

    def _own_layout_at(self, text: bytes, at: int) -> bool:
        w = Written(text, at, self._version3)
        moment = self._resolve(w) if w.match(self._rules.layout) else None
        return bool(moment and self._offer(moment, w.epoch))

    def _header(self, text: bytes) -> int | None:
        """Offer the times that begin a word before the first equals sign, and return the end of a plausible one."""
        found = self._first_of(_START_LAYOUTS, text, 0)
        if found and ends_word(text, found[1].at) and self._offer(found[0], found[1].epoch):
            return found[1].at
        passed = 0
        for start in _KNOWN_START.finditer(text[:256].partition(b"=")[0]):
            found = self._calendar_at(text, start.start()) if start.start() >= passed else None
            if not found:
                continue
            if _is_mention(text[: start.start()]):
                break
            passed = found[1].at
            if self._offer(found[0], False):
                return passed
        return None

    def _by_names(self, line: bytes, names: Iterable[bytes]) -> bool:
        for name in names:
            at = _after_name(line, name)
            if at is None:
                continue
            at += line.startswith((b'"', b"'"), at)
            if self._rules.layout and self._own_layout_at(line, at):
                return True
            if found := self._calendar_at(line, at) or self._first_of(_VALUE_LAYOUTS, line, at):
                moment, w = found
                has_unit = w.epoch and line[w.at : w.at + 1].isalpha()
                if not has_unit and self._offer(moment, w.epoch):
                    return True
        return False

    def _calendar_at(self, text: bytes, at: int) -> tuple[Moment, Written] | None:
        first = text[at : at + 1]
        if first.isdigit():
            return self._first_of(_NUMBER_LAYOUTS, text, at)
        if first and first in b"JFMASOND":
            return self._first_of(_NAME_LAYOUTS_3 if self._version3 else _NAME_LAYOUTS, text, at)
        return None

    def _first_of(self, layouts: list[bytes], text: bytes, at: int) -> tuple[Moment, Written] | None:
        for layout in layouts:
            w = Written(text, at, self._version3)
            if not w.match(layout):
                continue
            swappable = w.day <= 12 and w.day != w.month
            if layout in _EITHER_ORDER and swappable or layout.endswith(b"%Y") and not ends_word(text, w.at):
                continue
            if moment := self._resolve(w):
                return moment._replace(assumed="month_first") if layout == _AMERICAN and swappable else moment, w
        return None
