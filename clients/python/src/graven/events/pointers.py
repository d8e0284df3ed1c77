"""A doubtful batch stays under its hour, and a pointer leads a search of other hours to it (§54.9)."""

from __future__ import annotations

import re
from typing import NamedTuple

from ..errors import MisfiledError, ProofError
from ..verify.reader import show
from .batches import STORED_TIMES, check_not_later, parse_rules
from .clocks import HOUR
from .keys import KeyRange, hour_key, hour_range, parse_hour_key, stream_prefix
from .spans import ALL_TIMES, Dates, Span, covers, hour_at, parse_note, spell_note

POINTER_TYPE = "application/vnd.graven.events.v4; pointer=1"

_NEARBY = 30 * HOUR
_KEY = re.compile(rb"events/[^/]+/~(near|past|far)/(.*)", re.DOTALL)


def _prefix(stream: str, reach: str) -> bytes:
    return stream_prefix(stream) + f"~{reach}/".encode()


class Pointer(NamedTuple):
    """It says that batches of an hour may have events of the times in `span`."""

    hour: int
    span: Span

    @property
    def _reach(self) -> str:
        around = hour_at(self.hour).widened(_NEARBY)
        if covers([around], self.span):
            return "near"
        return "past" if covers([Dates(end=around.end)], self.span) else "far"

    def key(self, stream: str, arrived: int, tag: bytes) -> bytes:
        return hour_key(_prefix(stream, self._reach), self.hour, arrived, tag + spell_note(self.span, self.hour))

    @classmethod
    def parse(cls, key: bytes, kind: bytes) -> Pointer:
        check_not_later(kind)
        found = _KEY.fullmatch(key)
        if found and kind == POINTER_TYPE.encode() and (parts := parse_hour_key(found[2])):
            span = parse_note(parts.suffix, parts.hour)
            if span and cls(parts.hour, span)._reach.encode() == found[1]:
                return cls(parts.hour, span)
        raise MisfiledError(f"the key {show(key)} is not that of a pointer to batches of events")


def has_pointers(declared: bytes) -> bool:
    """Report whether a stream has pointers, by the media type of its declaration."""
    try:
        return parse_rules(declared).version == STORED_TIMES
    except (MisfiledError, ProofError):  # a search of any other stream lists all keys
        return False


def all_pointers(stream: str) -> KeyRange:
    prefix = stream_prefix(stream)
    return KeyRange(prefix + b"~", prefix[:-1] + b"0")


def pointer_ranges(stream: str, dates: Dates) -> list[KeyRange]:
    """Return the ranges that have every pointer which can touch some dates."""
    around = dates.widened(_NEARBY)
    listed = {"far": ALL_TIMES, "near": around, "past": Dates(around.start)}
    prefixes = {_prefix(stream, reach): hours for reach, hours in listed.items()}
    return [hour_range(prefix, hours, prefix[:-1] + b"0") for prefix, hours in prefixes.items()]
