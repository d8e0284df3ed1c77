"""Checks the plaintext of a shared batch of events, whose lines are encrypted one by one (docs/format.md §58)."""

from __future__ import annotations

import hashlib

from .crypto import aes_ctr
from .encryption import MAGIC, OVERHEAD, ValueKey
from .reader import decode64, encode64, require

MAX_LINES = 1024

_LENGTH_SIZE = 4
_OPEN, _OPEN_SIZE = 1, 1 + 16 + 32  # the first byte of an open line's key; a data key's id and a secret follow
_MALFORMED = f"a value key must have 64 bytes, and the keys of up to {MAX_LINES} lines"


class FullKey(ValueKey):
    """A value key with the keys of the lines. `sealed` has the id of the data key of each line that it keeps hidden."""

    def __init__(self, text: str) -> None:
        data = decode64(text)
        super().__init__(encode64(data[:64]))
        self.text, self._salt = text, data[16:32]
        self.sealed: list[str] = []
        self._lines: list[bytes] = []
        end = 64
        while end < len(data) and len(self._lines) < MAX_LINES:
            start, end = end, end + _OPEN_SIZE
            if data[start] != _OPEN:
                value = start + _LENGTH_SIZE
                end = value + int.from_bytes(data[start:value], "big")
                has_header = end - value >= OVERHEAD and data.startswith(MAGIC, value)
                require(data[start] == 0 and has_header, "value", _MALFORMED)
                self.sealed.append(data[value:end][len(MAGIC) :][:16].hex())
            self._lines.append(data[start:end])
        require(self._lines and end == len(data), "value", _MALFORMED)

    def inner(self, plaintext: bytes) -> bytes:
        """Return the sealed lines."""
        *lines, rest = plaintext.split(b"\n", len(self._lines))
        fits = not rest and [bool(line) for line in lines] == [key[0] == _OPEN for key in self._lines]
        require(fits, "value", "the value has other lines than its key")
        salt, counter, parts = self._salt[:12], int.from_bytes(self._salt[12:], "big"), []
        for number, line in enumerate(lines, 1):
            key = self._lines[number - 1]
            if not line:
                parts.append(key)
                continue
            length, secret = (OVERHEAD + len(line)).to_bytes(_LENGTH_SIZE, "big"), key[17:]
            parts += length, MAGIC, key[1:17], salt, (counter ^ number).to_bytes(4, "big")
            parts += hashlib.sha256(secret).digest(), aes_ctr(secret)(line)
        return b"".join(parts)


def read_value_key(text: str) -> ValueKey:
    """Read a value key, or the full key of a shared batch."""
    return FullKey(text) if len(text) > len(encode64(bytes(64))) else ValueKey(text)
