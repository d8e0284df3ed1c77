"""Subjects say what a proof is about, in the form that `graven verify --subject` takes."""

from __future__ import annotations

import re
from datetime import datetime
from typing import TYPE_CHECKING

from . import canonical as c
from .reader import encode64, utf8
from .records import USER_SPACE

if TYPE_CHECKING:
    KeyLike = str | bytes
    Moment = int | datetime | str | None

_RESERVED = re.compile("(record|b64|space|list|count|history|past|size|op|signed|handover|transition):")
_RFC_3339 = re.compile(r"(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(?:\.(\d{1,9}))?(Z|[+-]\d\d:\d\d)", re.ASCII)


def key_bytes(name: KeyLike, least: int = 1) -> bytes:
    """Encode a key as UTF-8, and check its length. A prefix or a bound may be empty."""
    if not isinstance(name, (str, bytes, bytearray, memoryview)):
        raise TypeError(f"a key must be str or bytes, not {type(name).__name__}")
    data = name.encode() if isinstance(name, str) else bytes(name)
    if not least <= len(data) <= c.MAX_KEY:
        raise ValueError(f"a key must have {least} to {c.MAX_KEY} bytes, but this one has {len(data)}")
    return data


def check_integer(name: str, number: int, least: int = 0) -> int:
    if isinstance(number, bool) or not isinstance(number, int):
        raise TypeError(f"{name} must be an int, not {type(number).__name__}")
    if not least <= number <= c.MAX_INTEGER:
        raise ValueError(f"{name} must be between {least} and {c.MAX_INTEGER}, but is {number}")
    return number


def moment(at: Moment) -> c.Fields:
    """Return the members of a subject that name a record, a time, or nothing for now."""
    if at is None:
        return {}
    if isinstance(at, datetime):
        # A datetime stands for its whole microsecond. Otherwise the time of a receipt would be before its record.
        return {"time": _canonical_time(at, f"{at.microsecond:06}999")}
    if not isinstance(at, str):
        return {"at": check_integer("at", at, 1)}
    found = _RFC_3339.fullmatch(at)
    if not found:
        raise ValueError(f"at={at!r} is not a time such as 2026-01-02T03:04:05Z; pass a record's number as an int")
    when = datetime.fromisoformat(found[1] + found[3].replace("Z", "+00:00"))
    return {"time": _canonical_time(when, (found[2] or "").ljust(9, "0"))}


def _canonical_time(when: datetime, nanoseconds: str) -> str:
    if when.utcoffset() is None:
        raise ValueError(f"the time {when} has no time zone; use for example datetime.now(timezone.utc)")
    return f"{when.astimezone(c.UTC).isoformat()[:19]}.{nanoseconds}Z"


def _format(word: str, space: int, fields: c.Fields, at: Moment) -> str:
    named_space = None if space == USER_SPACE else f"{space:02x}"
    return f"{word}:{c.encode({'space': named_space, **fields, **moment(at)})}"


def _bounds(prefix: KeyLike, start: KeyLike, end: KeyLike) -> c.Fields:
    return {name: key_bytes(bound, 0) or None for name, bound in (("prefix", prefix), ("from", start), ("to", end))}


def key(name: KeyLike, *, space: int = USER_SPACE) -> str:
    """The present state of a key."""
    data = key_bytes(name)
    text = utf8(data)
    if text is None or _RESERVED.match(text):
        text = "b64:" + encode64(data)
    return text if space == USER_SPACE else f"space:{space:02x}:{text}"


def past(name: KeyLike, at: Moment, *, space: int = USER_SPACE) -> str:
    return _format("past", space, {"key": key_bytes(name)}, at)


def history(name: KeyLike, at: Moment = None, *, space: int = USER_SPACE) -> str:
    return _format("history", space, {"key": key_bytes(name)}, at)


def listing(
    prefix: KeyLike = b"",
    *,
    start: KeyLike = b"",
    end: KeyLike = b"",
    limit: int | None = None,
    reverse: bool = False,
    at: Moment = None,
    space: int = USER_SPACE,
) -> str:
    order = {"limit": None if limit is None else check_integer("limit", limit, 1), "reverse": bool(reverse) or None}
    return _format("list", space, {**_bounds(prefix, start, end), **order}, at)


def count(
    prefix: KeyLike = b"", *, start: KeyLike = b"", end: KeyLike = b"", at: Moment = None, space: int = USER_SPACE
) -> str:
    return _format("count", space, _bounds(prefix, start, end), at)


def pinned(subject: str, seq: int) -> str:
    """Add a position to a subject that has no moment."""
    return f'{subject[:-1]}{"" if subject.endswith(":{}") else ","}"at":{seq}}}'
