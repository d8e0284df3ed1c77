"""Strict readers for the numbers, hashes and lines of Graven's files. Each value has exactly one spelling."""

from __future__ import annotations

import base64
import hashlib
import re
from collections.abc import Iterable

from ..errors import ProofCode, ProofError

_DECIMAL = re.compile(rb"0|[1-9][0-9]{0,19}")


def require(condition: object, code: ProofCode, message: str) -> None:
    if not condition:
        raise ProofError(message, code)


def show(text: bytes | str) -> str:
    """Quote the start of untrusted text for a message."""
    return ascii(text[:120]).removeprefix("b")


def sha256(data: bytes) -> bytes:
    return hashlib.sha256(data).digest()


def id_of(data: bytes) -> str:
    """Return the id by which the ledger names a value."""
    return "sha256:" + hashlib.sha256(data).hexdigest()


def utf8(data: bytes) -> str | None:
    try:
        return data.decode()
    except UnicodeDecodeError:
        return None


def to_bytes(data: bytes | str) -> bytes:
    """Encode text. A lone surrogate becomes invalid UTF-8, which the parsers refuse."""
    return data.encode(errors="surrogatepass") if isinstance(data, str) else bytes(memoryview(data))


def encode64(data: bytes) -> str:
    return base64.b64encode(data).decode()


def decode64(text: bytes | str) -> bytes:
    spelled = to_bytes(text)
    try:
        data = base64.b64decode(spelled, validate=True)
        if base64.b64encode(data) == spelled:
            return data
    except ValueError:
        pass
    raise ProofError(f"{show(text)} is not canonical base64")


def decode_hash(text: bytes | str) -> bytes:
    data = decode64(text)
    require(len(data) == 32, "format", f"a hash has {len(data)} bytes, expected 32")
    return data


def decimal(text: bytes, bits: int = 63) -> int:
    if not _DECIMAL.fullmatch(text) or int(text) >> bits:
        raise ProofError(f"{show(text)} is not a number below 2^{bits}")
    return int(text)


def join_lines(lines: Iterable[bytes]) -> bytes:
    return b"".join(line + b"\n" for line in lines)


def common_prefix(a: bytes, b: bytes) -> int:
    size = min(len(a), len(b))
    difference = int.from_bytes(a[:size], "big") ^ int.from_bytes(b[:size], "big")
    return size - (difference.bit_length() + 7) // 8


class Reader:
    """A cursor over bytes. Every failure is a ProofError with the code "format"."""

    def __init__(self, data: bytes) -> None:
        self.data = data
        self.at = 0

    @property
    def more(self) -> bool:
        return self.at < len(self.data)

    def error(self, what: str) -> ProofError:
        return ProofError(f"expected {what} at byte {self.at}, before {show(self.data[self.at : self.at + 60])}")

    def expect(self, condition: object, what: str) -> None:
        if not condition:
            raise self.error(what)

    def end(self) -> None:
        self.expect(not self.more, "the end")

    def take(self, size: int) -> bytes:
        self.expect(0 <= size <= len(self.data) - self.at, "more bytes")
        self.at += size
        return self.data[self.at - size : self.at]

    def rest(self) -> bytes:
        return self.take(len(self.data) - self.at)

    def fixed(self, width: int) -> int:
        return int.from_bytes(self.take(width), "big")

    def varint(self, bits: int = 53) -> int:
        number = 0
        for shift in range(0, 64, 7):
            byte = self.fixed(1)
            number |= (byte & 0x7F) << shift
            if byte < 0x80:
                self.expect((byte or not shift) and not number >> bits, f"the shortest varint below 2^{bits}")
                return number
        raise self.error("a shorter varint")

    def sees(self, text: bytes) -> bool:
        return self.data.startswith(text, self.at)

    def skip(self, text: bytes) -> bool:
        if not self.data.startswith(text, self.at):
            return False
        self.at += len(text)
        return True

    def until(self, mark: bytes = b"\n") -> bytes:
        """Return the bytes before the next mark, and pass the mark."""
        start, end = self.at, self.data.find(mark, self.at)
        self.expect(end >= 0, "the end of a line or string")
        self.at = end + len(mark)
        return self.data[start:end]

    def line(self, word: bytes) -> bytes:
        """Return the rest of the next line, which must begin with the word."""
        if not self.skip(word + b" "):
            raise self.error(f"a line {show(word)}")
        return self.until()

    def lines(self, word: bytes) -> list[bytes]:
        found = []
        while self.skip(word + b" "):
            found.append(self.until())
        return found
