"""Strict readers for the numbers, hashes and lines of Graven's files. Each value has exactly one spelling."""

from __future__ import annotations

import hashlib
import re
from binascii import a2b_base64, b2a_base64
from collections.abc import Iterable

from ..errors import ProofCode, ProofError

HASH = b"[A-Za-z0-9+/]{42}[AEIMQUYcgkosw048]="  # 32 bytes in canonical base64
_HASH_LINES = re.compile(b"(?:%s\n){1,64}" % HASH)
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
    return b2a_base64(data, newline=False).decode()


def decode64(text: bytes | str) -> bytes:
    try:
        data = a2b_base64(text)
        if b2a_base64(data, newline=False) == (text.encode() if isinstance(text, str) else text):
            return data
    except ValueError:
        pass
    raise ProofError(f"{show(text)} is not canonical base64")


def decode_hash(text: bytes | str) -> bytes:
    data = decode64(text)
    if len(data) != 32:
        raise ProofError(f"a hash has {len(data)} bytes, expected 32")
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
        part = self.data[self.at : self.at + size]
        if len(part) != size:
            raise self.error("more bytes")
        self.at += size
        return part

    def rest(self) -> bytes:
        return self.take(len(self.data) - self.at)

    def fixed(self, width: int) -> int:
        return int.from_bytes(self.take(width), "big")

    def varint(self, bits: int = 53) -> int:
        number = shift = 0
        for byte in self.data[self.at : self.at + 10]:
            self.at += 1
            number |= (byte & 0x7F) << shift
            if byte < 0x80:
                if shift and not byte or number >> bits:
                    break
                return number
            shift += 7
        raise self.error(f"the shortest varint below 2^{bits}")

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
        if end < 0:
            raise self.error("the end of a line or string")
        self.at = end + len(mark)
        return self.data[start:end]

    def line(self, word: bytes) -> bytes:
        """Return the rest of the next line, which must begin with the word."""
        if not self.skip(word + b" "):
            raise self.error(f"a line {show(word)}")
        return self.until()

    def hashes(self) -> tuple[bytes, ...]:
        """Read hashes, one in a line, and the empty line after them."""
        hashes: list[bytes] = []
        while found := _HASH_LINES.match(self.data, self.at):
            hashes += map(a2b_base64, found[0].split())
            self.at = found.end()
        self.expect(self.skip(b"\n"), "a hash in canonical base64, or an empty line")
        return tuple(hashes)

    def lines(self, word: bytes) -> list[bytes]:
        found = []
        while self.skip(word + b" "):
            found.append(self.until())
        return found
