"""Verifier keys (docs/format.md, section 7)."""

from __future__ import annotations

import re
from dataclasses import dataclass

from ..errors import ProofError
from . import crypto
from .reader import decode64, require, sha256, show

LOG, WITNESS, MLDSA = 1, 4, 6
SIGNING_KEY_PREFIX = "PRIVATE+KEY+"
NO_MLDSA = "the installed release of cryptography cannot check ML-DSA-44; upgrade it, or use graven verify"

WHITE_SPACE = r"\t-\r \x85\xa0\u1680\u2000-\u200a\u2028\u2029\u202f\u205f\u3000"
_ORIGIN = re.compile(rf"[^{WHITE_SPACE}\x00-\x1f\x7f-\x9f\ud800-\udfff+]+")
_KEY = re.compile(r"([^+]*)\+([0-9a-f]{8})\+(.+)")


def is_origin(text: str) -> bool:
    return bool(_ORIGIN.fullmatch(text)) and len(text.encode()) <= 255


@dataclass(frozen=True)
class Key:
    """A verifier key. `name` is the log's origin, or the name of a witness or an actor."""

    text: str
    name: str
    id: str
    type: int
    public: bytes

    @property
    def label(self) -> str:
        return f"{self.name}+{self.id}"

    @classmethod
    def split(cls, text: str) -> Key:
        """Read a key of any type, without checking the public key."""
        private = text.startswith(SIGNING_KEY_PREFIX)
        require(not private, "format", "this is a signing key, which must stay private; use its verifier key")
        found = _KEY.fullmatch(text)
        if not found or not is_origin(found[1]):
            raise ProofError("expected a verifier key, NAME+HHHHHHHH+base64, as graven key prints it")
        name, key_id, material = found[1], found[2], decode64(found[3])
        matches = sha256(name.encode() + b"\n" + material)[:4].hex() == key_id
        require(matches, "format", f"{key_id} is not the id of the verifier key {show(name)}")
        return cls(text, name, key_id, material[0], material[1:])

    @classmethod
    def parse(cls, text: str) -> Key:
        key = cls.split(text)
        require(key.type in (LOG, WITNESS, MLDSA), "version", f"key {key.id} has the unknown type {key.type}")
        valid = len(key.public) == 1312 if key.type == MLDSA else crypto.is_strong_ed25519_key(key.public)
        require(valid, "format", f"key {key.id} is not a valid public key")
        return key

    def verify(self, message: bytes, signature: bytes) -> bool | None:
        """Check a signature. None means that this installation cannot check signatures of the key's type."""
        check = crypto.verify_mldsa44 if self.type == MLDSA else crypto.verify_ed25519
        return check(self.public, message, signature)
