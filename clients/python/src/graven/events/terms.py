"""Decides whether a condition or a text holds for an event, or that the line does not tell (§54.4).

A search reads more fields than the rules that date and file events. It takes every member of a repeated name, JSON with
NaN or Infinity, and the pairs of logfmt in a line of text.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from ..verify.reader import show
from .batches import Line
from .fields import content, every_value, is_utf8, parse_object, unescape

FAILS, UNDECIDED, HOLDS = range(3)  # "and" is their minimum, and "or" their maximum

_VENDOR_LISTS = b"Records", b"records", b"logEvents"  # writers turn each element into an event
_MALFORMED = re.compile(
    r"""(?s)^[ \t\r\n"']|^[^=]*[ \t\r\n"'<>~:]!?=|^[^=]*=(?:[ \t\r\n=]|".*"\Z|'.*'\Z|“.*”\Z)|[ \t\r\n]\Z"""
)
_LIKE_EXPRESSION = re.compile(
    rb"(?s)^\$?\.|\*|^[^=]*(?:\[|=(?:[~<>]|.*(?:\w[,|]\w| OR | \|\|? )|[^=]*[ ,;&][\w.]+ ?!?=))"
)
_STRING = rb'"[^"\\\0-\x1f]*(?:\\(?:["\\/bfnrt]|u[0-9a-fA-F]{4})[^"\\\0-\x1f]*)*"'
_PAIR = re.compile(rb"(?<![^ \t])([\w.@/\x80-\xff-]+)=(" + _STRING + rb"|[!#-\xff]*)(?![^ \t\r])")
_PUNCTUATION = re.compile(rb"[^\w.@/:+\x80-\xff-]|[.:]\Z")
_STRING_OR_NON_FINITE = re.compile(rb'(?s)"[^"\\]*(?:\\.[^"\\]*)*"?|(NaN|-?Infinity)')
_BEYOND_ASCII = re.compile(rb"[\x80-\xff]+")


def _has_text(written: bytes, text: bytes) -> bool:
    return text in written or text in unescape(written)


def _object_of(line: Line) -> tuple[bytes, bool]:
    """Return the JSON object with the fields of an event, and whether the line has nothing else."""
    if line.members is not None:
        return line.text.strip(b" \t\r"), True
    quoted = _STRING_OR_NON_FINITE.sub(lambda token: b'"%s"' % token[1] if token[1] else token[0], line.text)
    if parse_object(quoted) is not None:
        return quoted.strip(b" \t\r"), True
    members = (
        b'"%s":%s' % (name, value if value.startswith(b'"') else b'"%s"' % value.replace(b"\\", b"\\\\"))
        for name, value in _PAIR.findall(line.text)
    )
    return b"{%s}" % b",".join(members), False


def values_of(line: Line, field: bytes) -> Iterator[bytes]:
    return map(content, every_value(_object_of(line)[0], b"." + field))


def _outline(text: bytes) -> bytes:
    """Replace each run of bytes outside ASCII by one, which tells whether the run begins with a character of UTF-8."""
    return _BEYOND_ASCII.sub(lambda run: b"\x81" if any(is_utf8(run[0][:n]) for n in (2, 3, 4)) else b"\x80", text)


class Text:
    """A text that a line must contain."""

    negated = False

    def __init__(self, written: bytes) -> None:
        self.written = self.value = written

    def judge(self, line: Line) -> int:
        outcome = self._look_in(line)
        if outcome != HOLDS and not self.written.isascii() and not is_utf8(line.text):
            outcome = max(outcome, self._look_in(Line(line.text.decode("latin-1").encode())))
            latin1 = not re.search(rb"[\xc4-\xff]", self.value) and not re.search(rb"[\x80-\x9f]", line.text)
            if outcome == FAILS and not latin1 and self._has_outline(line, _BEYOND_ASCII.sub(b"\x80", self.value)):
                outcome = UNDECIDED
        return HOLDS - outcome if self.negated else outcome

    def _look_in(self, line: Line) -> int:
        return HOLDS if _has_text(line.text, self.value) else FAILS

    def _has_outline(self, line: Line, outline: bytes) -> bool:
        return outline in _outline(line.text)


class Condition(Text):
    """FIELD=VALUE or FIELD!=VALUE."""

    def __init__(self, written: bytes) -> None:
        name, equals, self.value = written.partition(b"=")
        self.written, self.field, self.negated = written, name.removesuffix(b"!"), name.endswith(b"!")
        if not equals or not self.field or _MALFORMED.search(written.decode()):
            raise ValueError(
                f"the condition {show(written)} must be FIELD=VALUE or FIELD!=VALUE, without blanks or quotation marks "
                "around either, and no other operator; if the value itself has those, search for it as a text"
            )
        self.like_expression = not self.negated and bool(_LIKE_EXPRESSION.search(written))
        wrapper, _, rest = self.field.partition(b".")
        self._alias = rest if wrapper in _VENDOR_LISTS else b""

    def values(self, line: Line) -> list[bytes]:
        return list(values_of(line, self.field)) or list(values_of(line, self._alias) if self._alias else ())

    def _look_in(self, line: Line) -> int:
        if not _has_text(line.text, self.value):
            return FAILS
        if self.value in self.values(line):
            return HOLDS
        return UNDECIDED if self.value and not _object_of(line)[1] and self._may_hide(line.text) else FAILS

    def _may_hide(self, text: bytes) -> bool:
        """Report whether a text has the value outside its plain pairs, and no pair says what the field is instead."""
        unread, outside, settled = 0, False, False
        for pair in _PAIR.finditer(text):
            if not pair[2].startswith(b'"') and _PUNCTUATION.search(pair[2]):
                continue
            if _has_text(pair[0], self.value):
                unread, outside = pair.end(), outside or _has_text(text[unread : pair.start()], self.value)
            settled = settled or pair[1] == self.field and not text.startswith(self.value, pair.start(2))
        return (outside or _has_text(text[unread:], self.value)) and (not settled or text.count(self.field) > 1)

    def _has_outline(self, line: Line, outline: bytes) -> bool:
        if line.members is None:
            return super()._has_outline(line, outline)
        return outline in map(_outline, self.values(line))
