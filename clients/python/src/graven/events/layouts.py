"""Matches a layout by the rules of version 2 (§54.6) or 3 (§54.7). This is part of the stored format."""

from __future__ import annotations

import re
from collections.abc import Callable
from functools import lru_cache
from typing import NamedTuple

from .clocks import fraction, parse_epoch


def _words(text: str, separator: str = " ") -> bytes:
    return b"(?:%s)" % b"|".join(re.escape(word.encode()) for word in text.split(separator))


_WIDE_SPACE = _words("\u00a0 \u2009 \u200e \u200f \u202f \\u00a0 \\u00A0 \\u202f \\u202F \\xa0")
_WIDE = re.compile(_WIDE_SPACE + b"{0,3}")
_GAP = re.compile(b"%s ?%s" % (_WIDE.pattern, _WIDE.pattern))
_SPACES = re.compile(b"%s[ \t]*%s" % (_WIDE.pattern, _WIDE.pattern))
_BLANKS, _ONE_SPACE, _SEPARATORS = re.compile(b"[ \t]*"), re.compile(b" ?"), re.compile(rb"[ \t,\[(]{0,4}")
_BEFORE_CLOCK = re.compile(b",| at")
_DIGITS, _UP_TO_2, _EXACTLY_2, _EXACTLY_4 = (re.compile(p) for p in (rb"\d+", rb"\d\d?", rb"\d\d", rb"\d{4}"))
_LETTERS, _CAPITALS = re.compile(b"[A-Za-z]{1,10}"), re.compile(b"[A-Z]{0,5}")
_DECIMALS, _EPOCH = re.compile(rb"[.,]\d+"), re.compile(rb"\d{0,20}(?:\.\d+)?")
_FURTHER_DIGITS = re.compile(rb":\d+(?:[.,]\d+)?")
_IN_WORD, _WORD = re.compile(rb"[-._:]?[A-Za-z0-9]"), re.compile(b"[A-Za-z0-9]")
_CLOSED = re.compile(rb"%s|\Z|[^A-Za-z0-9\x80-\xff]" % _WIDE_SPACE)
_HALF, _LATIN_HALF = re.compile(b"AM|PM|am|pm"), re.compile(rb"([AaPp])(\.%s)?[Mm]" % _GAP.pattern)
_HALF_WORDS = {
    b"a": re.compile(_words("上午 午前 오전 π.μ. ص vorm.")),
    b"p": re.compile(_words("下午 午後 오후 μ.μ. م nachm.")),
}
_HINTS = {
    b"a": re.compile(_words("fm,SA,PG,ÖÖ,ap.,p.d.,dop.,de.,凌晨,at night,midnight", ",")),
    b"p": re.compile(_words("PTG,P,em,CH,ÖS,ip.,m.d.,odp.,du.,晚上,at night,in the afternoon,in the evening", ",")),
}
_NO_WORD = re.compile(rb"[^A-Za-z0-9\x00]{0,9}")
_NUMERIC_ZONE = re.compile(rb"([+-])(\d\d)(?::?(\d\d))?")
_OFFSET = re.compile(
    rb"(?:(?P<name>(?i:UTC|GMT|UT))(?P<gap>%s))?(?P<sign>\+|%s)(?(name)(?P<loose> ?))"
    rb"(?P<digits>\d{3,}|\d\d?(?:(?P<separator>[:.])(?P<minutes>\d+))?)"
    % (_GAP.pattern, _words("- \u2212 \u2013 \\u2212"))
)
_UNKNOWN_ZONES = re.compile(b"CST|IST")
_MONTHS = b"january february march april may june july august september october november december".split()
_ZONE_MINUTES = {
    name.encode(): int(float(group.split()[0]) * 60)
    for group in (
        "-10 HST;-9 AKST;-8 PST AKDT;-7 MST PDT;-6 MDT;-5 EST CDT;-4 EDT AST;-3.5 NST;-3 ADT;-2.5 NDT;"
        "0 Z UT UTC GMT WET;1 WEST BST CET WAT;2 CEST EET SAST CAT;3 EEST MSK EAT IDT;5 PKT;7 WIB;"
        "8 HKT SGT AWST WITA;9 JST KST WIT;9.5 ACST;10 AEST;10.5 ACDT;11 AEDT;12 NZST;13 NZDT"
    ).split(";")
    for name in group.split()[1:]
}
_NUMBERS = {b"%m": "month", b"%d": "day", b"%e": "day", b"%H": "hour", b"%I": "hour", b"%M": "minute"}


def ends_word(text: bytes, at: int) -> bool:
    return not _IN_WORD.match(text, at)


@lru_cache(256)
def _steps(layout: bytes) -> tuple[tuple[bytes, bytes, bytes], ...]:
    """Return each directive and byte of a layout, with the parts before and after it."""
    steps = []
    for found in re.finditer(b"%.|.", layout, re.DOTALL):
        parts = {b"%F": (b"%Y", b"-", b"%m", b"-", b"%d"), b"%T": (b"%H", b":", b"%M", b":", b"%S")}.get(found[0])
        steps += [(part, layout[: found.start()], layout[found.end() :]) for part in parts or [found[0]]]
    return tuple(steps)


class _Offset(NamedTuple):
    """Something that is written like an offset from UTC, and what the table of §54.7 says of it."""

    minutes: int = 0
    end: int = 0
    named: bool = False
    read: bool = False
    doubt: bool = False
    full: bool = False


def _probe_offset(text: bytes, at: int) -> _Offset:
    found = _OFFSET.match(text, at)
    if not found:
        return _Offset()
    named, plus, separator = bool(found["name"]), found["sign"] == b"+", found["separator"]
    digits, following = re.split(b"[:.]", found["digits"])[0], text[found.end() : found.end() + 1]
    hours, minutes = (digits[:-2], digits[-2:]) if len(digits) > 2 else (digits, found["minutes"] or b"")
    shaped = len(digits) <= 4 and not following.isalpha()
    valid = shaped and int(hours) <= 14 and minutes in (b"", b"00", b"15", b"30", b"45")
    colon, read = separator == b":", False
    if found["loose"] and not plus:
        doubt = valid and colon and following != b":"
    elif named and valid:
        read, doubt = True, bool(found["gap"]) and not plus and not minutes and following == b" "
    elif named:
        doubt = plus or shaped
    elif valid and (colon or not separator and len(digits) % 2 == 0 or following in (b"", b'"', b"'", b"]")):
        before_word = following == b" " and text[found.end() + 1 : found.end() + 2].islower()
        read, doubt = True, text[at - 1 : at] == b" " and not minutes and before_word  # as in "-10 points"
    elif separator == b".":
        doubt = shaped and len(digits) == 2
    else:
        doubt = shaped and (plus or colon or len(digits) == 1)
    total = (int(hours) * 60 + int(minutes or 0)) * (1 if plus else -1) if valid else 0
    full = valid and (colon or len(digits) == 4 and digits.startswith(b"0"))
    return _Offset(total, found.end(), named, read, doubt, full)


class Written:
    """A time as a text has it, up to the offset `at`. Nothing has checked its ranges yet."""

    year: int | None = None
    month = day = hour = minute = second = nanos = 0  # with `epoch`, `nanos` is the whole time
    epoch = False
    offset: int | None = None  # in minutes
    zone_name = half = b""
    doubt = ""

    def __init__(self, text: bytes, at: int, version3: bool) -> None:
        self._text, self.at, self._version3 = text, at, version3

    def match(self, layout: bytes) -> bool:
        """Read a layout, and then AM, PM or a zone if they follow. After a failure, the state means nothing."""
        for step, before, after in _steps(layout):
            if not self._step(step, before, after):
                return False
        if self.at and self._text[self.at - 1 : self.at].isdigit() and self._next().isdigit():
            return False
        if self._version3 and not self.epoch:
            self._suffixes()
            return True
        self._version3 = False
        if not self.half:
            self._optional(self._half_of_day)
        if self.offset is None:
            self._optional(self._zone)
        return True

    def _next(self) -> bytes:
        return self._text[self.at : self.at + 1]

    def _take(self, pattern: re.Pattern[bytes]) -> bytes:
        found = pattern.match(self._text, self.at)
        if not found:
            return b""
        self.at = found.end()
        return found[0]

    def _literal(self, byte: bytes) -> bool:
        found = self._text.startswith(byte, self.at)
        self.at += found
        return found

    def _step(self, step: bytes, before: bytes, after: bytes) -> bool:
        if step == b" ":
            return self._space(before, after)
        if len(step) == 1 or step == b"%%":
            return self._literal(step[:1])
        if step in _NUMBERS:
            digits = self._take(_UP_TO_2)
            setattr(self, _NUMBERS[step], int(digits or 0))
        elif step == b"%Y":
            digits = self._take(_EXACTLY_4)
            self.year = int(digits or 0)
        elif step == b"%y":
            digits = self._take(_EXACTLY_2)
            self.year = 1970 + (int(digits or 0) + 30) % 100
        elif step == b"%S":
            digits = self._take(_UP_TO_2)
            self.second = int(digits or 0)
            if b"%f" not in after:
                self._set_fraction(self._take(_DECIMALS)[1:])
        elif step == b"%f":
            digits = self._take(_DIGITS)
            self._set_fraction(digits)
        else:
            return self._word(step)
        return bool(digits)

    def _set_fraction(self, digits: bytes) -> None:
        if digits and not self.epoch:
            self.nanos = fraction(digits)

    def _word(self, step: bytes) -> bool:
        if step in (b"%b", b"%B"):
            word = self._take(_LETTERS).lower()
            self.month = next((n for n, name in enumerate(_MONTHS, 1) if len(word) >= 3 and name.startswith(word)), 0)
            return self.month > 0
        if step in (b"%a", b"%A"):
            return bool(self._take(_LETTERS))
        if step in (b"%z", b"%Z"):
            return self._zone() or len(self._take(_CAPITALS)) >= 3
        if step == b"%s":
            self.nanos = parse_epoch(self._take(_EPOCH)) or 0
            self.epoch = self.nanos > 0
            return self.epoch
        return step == b"%p" and self._half_of_day()

    def _space(self, before: bytes, after: bytes) -> bool:
        if not self._version3:
            return bool(self._take(_BLANKS)) or before.endswith(b" ")
        if before.endswith(b"%Y") and after.startswith(b"%T"):
            self._take(_BEFORE_CLOCK)
        return bool(self._take(_SPACES)) or before.endswith(b" ") or after.startswith(b"%p")

    def _optional(self, read: Callable[[], bool]) -> None:
        start = self.at
        self._take(_GAP if self._version3 else _ONE_SPACE)
        if not read():
            self.at = start

    def _half_of_day(self) -> bool:
        text = self._text
        if (plain := _HALF.match(text, self.at)) and ends_word(text, plain.end()):
            self.half, self.at = plain[0][:1].lower(), plain.end()
            return True
        if not self._version3:
            return False
        latin = _LATIN_HALF.match(text, self.at)
        if latin and (ends_word(text, latin.end()) or _probe_offset(text, latin.end()).full):
            self.half, self.at = latin[1].lower(), latin.end()
            if latin[2]:
                self._literal(b".")
            return True
        for half, words in _HALF_WORDS.items():
            if (word := words.match(text, self.at)) and _CLOSED.match(text, word.end()):
                self.half, self.at = half, word.end()
                return True
        return False

    def _zone_of_version2(self) -> bool:
        start, name = self.at, self._take(_CAPITALS)
        minutes = _ZONE_MINUTES.get(name)
        numeric = _NUMERIC_ZONE.match(self._text, self.at) if name in (b"", b"UTC", b"GMT") else None
        if numeric and not _WORD.match(self._text, numeric.end()):
            hours, rest = int(numeric[2]), int(numeric[3] or 0)
            if hours <= 14 and rest in (0, 15, 30, 45):
                minutes, self.at = (hours * 60 + rest) * (-1 if numeric[1] == b"-" else 1), numeric.end()
        if minutes is None or _WORD.match(self._text, self.at):
            self.at = start
            return False
        self.offset, self.zone_name = minutes, name
        return True

    def _zone(self) -> bool:
        offset = _probe_offset(self._text, self.at) if self._version3 else _Offset()
        if offset.doubt:
            self.doubt = "unread_zone"
        found = self._zone_of_version2()
        if offset.read and not (found and self.at == offset.end and self.offset == offset.minutes):
            self.at, self.offset, self.zone_name = offset.end, offset.minutes, b""
        return found or offset.read

    def _suffixes(self) -> None:
        """Take the steps "After a match" of §54.7."""
        start, had_zone = self.at, self.offset is not None
        self._take(_FURTHER_DIGITS)
        clock_end = self.at
        if not self.half:
            self._optional(self._half_of_day)
        separated = bool(self._next()) and self._next() in b" \t,[("
        if not had_zone:
            self._optional(self._zone)
        if self.offset is None:
            self._far_zone()
        attached_zone = self.offset is not None and not had_zone and not separated
        if not self.half and not attached_zone and self._leaves_half():
            self.doubt = "unread_half"
        if self._leaves_offset():
            self.doubt = "unread_zone"
        if self.at == clock_end:
            self.at = start

    def _far_zone(self) -> None:
        start = self.at
        self._take(_SEPARATORS)
        offset = _probe_offset(self._text, self.at)
        if offset.named and offset.read:
            self._zone()
            return
        if offset.named and offset.doubt:
            self.doubt = "unread_zone"
        self.at = start

    def _leaves_offset(self) -> bool:
        start = self.at
        self._take(_SEPARATORS)
        if self.offset is None and self._take(_UNKNOWN_ZONES):
            self._take(_SEPARATORS)
        offset = _probe_offset(self._text, self.at)
        self.at = start
        return offset.full and offset.read and self.offset != offset.minutes

    def _leaves_half(self) -> bool:
        if self.hour > 12:
            return False
        text, changes = self._text, b"a" if self.hour == 12 else b"p"
        if self._next().lower() == changes and not _WORD.match(text, self.at + 1):
            return True
        probe = Written(text, self.at, True)
        probe._take(_GAP)
        if probe._take(_HINTS[changes]) and _CLOSED.match(text, probe.at) and ends_word(text, probe.at):
            return True
        probe.at = self.at
        probe._take(_NO_WORD)
        half = probe._take(_LATIN_HALF)
        is_name = half[:1].islower() and probe._next() != b":" and not ends_word(text, probe.at)
        return half[:1].lower() == changes and not _WORD.match(text, probe.at) and not is_name
