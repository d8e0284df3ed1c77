"""The fields of an event (§54.2). Values stay as they are written, and strings may have bytes that are not UTF-8."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from decimal import Decimal
from functools import lru_cache

_MAX_DEPTH = 256
_SPACE = re.compile(r"[ \t\r\n]*")
_BETWEEN = re.compile(r"[ \t\r\n,:]*")
_TOKEN = re.compile(r'\\.|["\[\]{}]', re.DOTALL)
_ESCAPE = re.compile(
    rb'\\u([dD][89abAB][0-9a-fA-F]{2})\\u([dD][c-fC-F][0-9a-fA-F]{2})|\\u([0-9a-fA-F]{4})|\\(["\\/bfnrt])'
)
_DECIMAL = re.compile(rb"-?\d{1,40}(\.\d{1,40}|(\.\d{1,40})?[eE][-+]?\d{1,2})")
_SHORT_ESCAPES = dict(zip(b'"\\/bfnrt', b'"\\/\b\f\n\r\t'))  # noqa: B905 (strict requires Python 3.10)


def _refuse(name: str) -> None:
    raise ValueError(f"{name} is not JSON")


# It only finds the end of a value. Its text is Latin-1, so that an offset is that of a byte.
_skip = json.JSONDecoder(parse_constant=_refuse, parse_int=len, parse_float=len, object_pairs_hook=len).raw_decode


def _replace(escape: re.Match[bytes]) -> bytes:
    high, low, unit, short = escape.groups()
    if short:
        return bytes([_SHORT_ESCAPES[short[0]]])
    code = int(unit, 16) if unit else 0x10000 + (int(high, 16) - 0xD800 << 10) + int(low, 16) - 0xDC00
    return chr(0xFFFD if 0xD800 <= code < 0xE000 else code).encode()


def unescape(text: bytes) -> bytes:
    """Replace the escapes of JSON. A backslash that begins none stays."""
    return _ESCAPE.sub(_replace, text) if b"\\" in text else text


def content(value: bytes) -> bytes:
    """Return what a string stands for, and any other value as it is written."""
    return unescape(value[1:-1]) if value.startswith(b'"') else value


def _too_deep(text: str) -> bool:
    if text.count("{") + text.count("[") <= _MAX_DEPTH:
        return False
    depth, quoted = 0, False
    for token in _TOKEN.finditer(text):
        if token[0] == '"':
            quoted = not quoted
        elif not quoted:
            depth += 1 if token[0] in "[{" else -1
            if depth > _MAX_DEPTH:
                return True
    return False


def _after(pattern: re.Pattern[str], text: str, at: int) -> int:
    found = pattern.match(text, at)
    return found.end() if found else at


def _parts(value: bytes) -> Iterator[bytes]:
    """Yield the elements of a valid array, or the names and values of a valid object in turn."""
    text, end = value.decode("latin-1"), 1
    while text[(start := _after(_BETWEEN, text, end))] not in "]}":
        end = _skip(text, start)[1]
        yield value[start:end]


def _members(value: bytes) -> dict[bytes, bytes]:
    members: dict[bytes, bytes] = {}
    parts = _parts(value)
    for written in parts:
        name = content(written)
        members.pop(name, None)  # the last one counts, in its own place
        members[name] = next(parts)
    return members


def parse_object(line: bytes) -> dict[bytes, bytes] | None:
    """Return the members of an event, or None if it is text."""
    text = line.decode("latin-1")
    start = _after(_SPACE, text, 0)
    if not text.startswith("{", start) or _too_deep(text):
        return None
    try:
        end = _skip(text, start)[1]
    except ValueError:
        return None
    return _members(line[start:end]) if _after(_SPACE, text, end) == len(text) else None


@lru_cache(1024)
def leading_names(field: bytes) -> tuple[bytes, ...]:
    """Return the names of the members that can have a field: its parts before each dot, and itself."""
    return (*(field[: dot.start()] for dot in re.finditer(rb"\.", field)), field)


def values(members: dict[bytes, bytes] | None, field: bytes) -> Iterator[bytes]:
    """Yield the values of a field as they are written."""
    if not members:
        return
    names = [name for name in leading_names(field) if name in members]
    for name in names if len(names) < 2 else [name for name in members if name in names]:
        yield from _follow(members[name], field[len(name) :])


def _follow(value: bytes, rest: bytes) -> Iterator[bytes]:
    if value.startswith(b"["):
        for element in _parts(value):
            yield from _follow(element, rest)
    elif not rest:
        yield value
    elif value.startswith(b"{"):
        yield from values(_members(value), rest[1:])


def every_value(value: bytes, rest: bytes) -> Iterator[bytes]:
    """Yield the values of a field from all members of a name. `rest` is empty, or a dot and the field."""
    if value.startswith(b"["):
        for element in _parts(value):
            yield from every_value(element, rest)
    elif not rest:
        yield value
    elif value.startswith(b"{"):
        parts = _parts(value)
        for name in map(content, parts):
            inner = next(parts)
            if (rest + b".").startswith(b"." + name + b"."):
                yield from every_value(inner, rest[1 + len(name) :])


def has(members: dict[bytes, bytes] | None, field: bytes) -> bool:
    return any(values(members, field))  # no value is empty as it is written


def is_utf8(text: bytes) -> bool:
    try:
        text.decode()
    except UnicodeDecodeError:
        return False
    return True


def plain_number(text: bytes) -> bytes:
    """Return a number without an exponent, and without zeros at the end of its fraction. Other text stays as it is."""
    if not _DECIMAL.fullmatch(text):
        return text
    number = Decimal(text.decode())
    whole, _, fraction = format(number or Decimal(), "f").partition(".")
    return f"{whole}.{fraction.rstrip('0')}".rstrip(".").encode()


def subject(members: dict[bytes, bytes] | None, field: bytes) -> bytes:
    """Return the data subject in a field, or nothing."""
    for value in values(members, field) if field else ():
        text = content(value)
        if value[0] in b'"-0123456789' and 0 < len(text) <= 850 and is_utf8(text):
            return text if value.startswith(b'"') else plain_number(text)
    return b""
