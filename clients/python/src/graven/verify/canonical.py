"""Canonical JSON (docs/format.md, section 2).

A shape is a function that reads one value and refuses every other spelling of it. Shapes are combined into the
grammars of records and subjects.
"""

from __future__ import annotations

import re
from binascii import a2b_base64
from collections.abc import Callable, Mapping
from datetime import datetime, timezone
from typing import Any, TypeVar

from .reader import HASH, Reader, decode64, encode64, utf8

T = TypeVar("T")
Shape = Callable[[Reader], T]
Fields = dict[str, Any]
Grammar = dict[str, Shape[Any]]

MAX_KEY = 1024
MAX_INTEGER = 2**53 - 1
UTC = timezone.utc  # noqa: UP017 (datetime.UTC requires Python 3.11)

_MUST_ESCAPE = re.compile(r'["\\\x00-\x1f\x7f-\x9f]')
_MISSPELLED = re.compile(r"[\x00-\x1f\x7f-\x9f]|\\(?!u00(?:[0189][0-9a-f]|22|5c|7f))")
_ESCAPE = re.compile(r"\\u00(..)")
_PLAIN_STRING = re.compile(rb'"([ !#-\[\]-~]*)"')
_INTEGER = re.compile(rb"(?:0|[1-9][0-9]{0,19})(?![0-9])")


def quote(text: str) -> str:
    return '"' + _MUST_ESCAPE.sub(lambda found: f"\\u{ord(found[0]):04x}", text) + '"'


def encode(fields: Mapping[str, object]) -> str:
    """Write an object in the order of its fields, without those that are None. Bytes are keys."""
    parts = []
    for name, value in fields.items():
        if value is None:
            continue
        if isinstance(value, bytes):
            text = utf8(value)
            parts.append(f'"{name}64":"{encode64(value)}"' if text is None else f'"{name}":{quote(text)}')
        elif isinstance(value, str):
            parts.append(f'"{name}":{quote(value)}')
        elif isinstance(value, Mapping):
            parts.append(f'"{name}":{encode(value)}')
        else:
            parts.append(f'"{name}":{"true" if value is True else value}')
    return "{" + ",".join(parts) + "}"


def to_datetime(text: str) -> datetime:
    """Convert a canonical time. The nanoseconds are cut off."""
    return datetime.fromisoformat(text[:26]).replace(tzinfo=UTC)


def parse(shape: Shape[T], data: bytes) -> T:
    r = Reader(data)
    value = shape(r)
    r.end()
    return value


def where(shape: Shape[T], test: Callable[[T], object], what: str) -> Shape[T]:
    def read(r: Reader) -> T:
        value = shape(r)
        if not test(value):
            raise r.error(what)
        return value

    return read


def _spelled(pattern: bytes, convert: Callable[[str], T], what: str) -> Shape[T]:
    """A string whose pattern allows only ASCII without escapes. `convert` may refuse it with a ValueError."""
    match = re.compile(b'"(%s)"' % pattern).match

    def read(r: Reader) -> T:
        if found := match(r.data, r.at):
            r.at = found.end()
            try:
                return convert(found[1].decode())
            except ValueError:
                pass
        raise r.error(what)

    return read


def string(r: Reader) -> str:
    if plain := _PLAIN_STRING.match(r.data, r.at):
        r.at = plain.end()
        return plain[1].decode()
    r.expect(r.skip(b'"'), "a string")
    text = utf8(r.until(b'"'))
    if text is None or _MISSPELLED.search(text):
        raise r.error("a canonical string")
    return _ESCAPE.sub(lambda found: chr(int(found[1], 16)), text) if "\\" in text else text


def true(r: Reader) -> bool:
    r.expect(r.skip(b"true"), "true")
    return True


def integer(r: Reader, bits: int = 53) -> int:
    found = _INTEGER.match(r.data, r.at)
    if not found or (number := int(found[0])) >> bits:
        raise r.error(f"a number below 2^{bits}")
    r.at = found.end()
    return number


def between(low: int, high: int) -> Shape[int]:
    return where(integer, lambda n: low <= n <= high, f"a number from {low} to {high}")


def matching(pattern: str) -> Shape[str]:
    return where(string, re.compile(pattern).fullmatch, f"a string that matches {pattern}")


def sized(low: int, high: int) -> Shape[str]:
    return where(string, lambda text: low <= len(text.encode()) <= high, f"a string of {low} to {high} bytes")


def _valid_time(text: str) -> str:
    datetime.fromisoformat(text[:19])
    return text


def key(r: Reader) -> bytes:
    data = string(r).encode()
    r.expect(1 <= len(data) <= MAX_KEY, "a key of 1 to 1024 bytes")
    return data


def _binary_key(r: Reader) -> bytes:
    data = decode64(string(r))
    r.expect(len(data) <= MAX_KEY and utf8(data) is None, "a key of at most 1024 bytes that is not UTF-8")
    return data


positive = between(1, MAX_INTEGER)
value_id = _spelled(b"sha256:[0-9a-f]{64}", str, "the id of a value")
root = _spelled(HASH, a2b_base64, "a hash in canonical base64")
time = _spelled(rb"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{9}Z", _valid_time, "a valid time with nine decimals")
_space_digits = matching("(?!6b)[0-9a-f]{2}")


def space(r: Reader) -> int:
    return int(_space_digits(r), 16)


def array(shape: Shape[T]) -> Shape[list[T]]:
    def read(r: Reader) -> list[T]:
        r.expect(r.skip(b"["), "[")
        values = [shape(r)]
        while r.skip(b","):
            values.append(shape(r))
        r.expect(r.skip(b"]"), "]")
        return values

    return read


def ascending(shape: Shape[T], by: Callable[[T], str] = str) -> Shape[list[T]]:
    """An array without duplicates. The order of code points is also that of the UTF-8 bytes."""

    def in_order(values: list[T]) -> bool:
        return all(by(values[i - 1]) < by(values[i]) for i in range(1, len(values)))

    return where(array(shape), in_order, "ascending order")


def members(shapes: Grammar, closed: bool = True) -> Shape[Fields]:
    """An object with these members in this order. A name that ends with "?" is optional.

    If `closed` is false, reading stops after the last listed member.
    """
    grammar = []
    for listed, shape in shapes.items():
        name = listed.rstrip("?")
        grammar.append((name, f',"{name}":'.encode(), shape, listed.endswith("?")))

    def read(r: Reader) -> Fields:
        fields: Fields = {}
        r.expect(r.skip(b"{"), "{")
        for name, label, shape, optional in grammar:
            lead = label if fields else label[1:]
            if r.data.startswith(lead, r.at):
                r.at += len(lead)
                fields[name] = shape(r)
            elif shape is key and r.skip(lead[:-2] + b'64":'):
                fields[name] = _binary_key(r)
            elif not optional:
                raise r.error(f'the member "{name}"')
        r.expect(not closed or r.skip(b"}"), "}")
        return fields

    return read
