"""Checks values against their ids (docs/format.md, section 25).

The proof of an encrypted value is about its ciphertext. The server sends the plaintext and the value's key, and the
verifier encrypts the plaintext again. The ciphertext commits to its key, so no other pair gives the proven id.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Callable

from .crypto import aes_ctr
from .reader import decode64, require, sha256, show

OVERHEAD = 72
MAGIC = b"GRVNENC1"


class ValueKey:
    """The key of one encrypted value. `enc` is how an op names the data key from which it was derived."""

    def __init__(self, text: str) -> None:
        data = decode64(text)
        require(len(data) == 64, "value", f"a value key has {len(data)} bytes, expected 64")
        self.text = text
        self.enc = "ctr1." + data[:16].hex()
        self.secret = data[32:]
        self.header = MAGIC + data[:32] + sha256(self.secret)

    def inner(self, plaintext: bytes) -> bytes:
        """Return the bytes that this key encrypts for a plaintext. They differ only for a shared batch of events."""
        return plaintext


def key_for(enc: str, text: str | None, read: Callable[[str], ValueKey] = ValueKey) -> ValueKey | None:
    """Read the key that was given for a value whose proven op has `enc`. A value in clear text has none."""
    if not enc:
        return None
    require(re.fullmatch(r"ctr1\.[0-9a-f]{32}", enc), "version", f"the encryption {show(enc)} is unknown")
    require(text, "value", f"the value is encrypted with {enc}, but no value key was given")
    key = read(text or "")
    require(key.enc == enc, "value", f"the value is encrypted with {enc}, but the value key is for {key.enc}")
    return key


class StoredHash:
    """Takes the plaintext of a value in parts, and computes the id of the bytes that are stored for it."""

    def __init__(self, key: ValueKey | None = None) -> None:
        self._hash = hashlib.sha256(key.header if key else b"")
        self._encrypt = aes_ctr(key.secret) if key else None

    def update(self, part: bytes) -> StoredHash:
        self._hash.update(self._encrypt(part) if self._encrypt else part)
        return self

    @property
    def id(self) -> str:
        return "sha256:" + self._hash.hexdigest()

    def check(self, proven_id: str) -> None:
        require(self.id == proven_id, "value", f"the value has the id {self.id}, but the proof says {proven_id}")


def hash_whole(plaintext: bytes, key: ValueKey | None) -> StoredHash:
    """Hash a value that is in memory. Unlike its parts, that also works with the full key of a shared batch."""
    return StoredHash(key).update(key.inner(plaintext) if key else plaintext)
