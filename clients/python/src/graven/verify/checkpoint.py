"""Signed checkpoints and their cosignatures (docs/format.md, section 7)."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import lru_cache

from ..errors import ProofError
from .keys import LOG, NO_MLDSA, WHITE_SPACE, WITNESS, Key, is_origin
from .merkle import EMPTY_ROOT
from .reader import decimal, decode64, decode_hash, encode64, require, show, utf8

_MAX_NOTE = 512 << 10
_MAX_SIGNATURES = 100
_CONTROL = re.compile(rb"[\x00-\x09\x0b-\x1f]")
_SIGNATURE = re.compile(rf"\u2014 ([^{WHITE_SPACE}+]+) (.*)")


@dataclass(frozen=True)
class Signature:
    """A signature line. It means nothing unless `checked` is true.

    `key` is the known key that it names. `seconds` is the POSIX time of a known key's cosignature.
    """

    name: str
    id: str
    data: bytes = field(repr=False)
    key: Key | None = None
    checked: bool = False
    seconds: int | None = None


@dataclass(frozen=True)
class Checkpoint:
    """The size and the root of a log. `note` is the signed text. Signatures do not count for equality."""

    origin: str
    size: int
    root: bytes
    note: bytes = field(compare=False, repr=False)
    signatures: tuple[Signature, ...] = field(compare=False, repr=False)

    def require_cosigner(self, key: Key) -> None:
        """Require a valid cosignature of a key that the checkpoint was opened with."""
        lines = [line for line in self.signatures if line.key == key and key.type != LOG]
        require(lines, "signature", f"the checkpoint has no cosignature of {show(key.label)}")
        require(lines[0].checked, "version", NO_MLDSA)


def parse_checkpoint(note: bytes) -> Checkpoint:
    """Read a signed checkpoint without verifying any signature."""
    text = utf8(note)
    if text is None or len(note) > _MAX_NOTE or _CONTROL.search(note):
        raise ProofError("a checkpoint must be plain UTF-8 text of at most 512 KiB")
    lines = text.split("\n")
    well_formed = 6 <= len(lines) <= 5 + _MAX_SIGNATURES and lines[3] == lines[-1] == ""
    require(well_formed, "format", "a checkpoint must have three lines, an empty line and 1 to 100 signatures")
    origin, size, root = lines[0], decimal(lines[1].encode()), decode_hash(lines[2])
    require(is_origin(origin), "format", f"{show(origin)} is not the origin of a log")
    require(size or root == EMPTY_ROOT, "format", "a checkpoint of size 0 must have the root of the empty tree")
    return Checkpoint(origin, size, root, note, tuple(_parse_signature(line) for line in lines[4:-1]))


def _parse_signature(line: str) -> Signature:
    found = _SIGNATURE.fullmatch(line)
    if not found:
        raise ProofError(f"{show(line)} is not a signature line")
    data = decode64(found[2])
    require(len(data) > 4, "format", f"the signature of {show(found[1])} is empty")
    return Signature(found[1], data[:4].hex(), data[4:])


def log_keys(keys: Sequence[Key], origin: str) -> list[Key]:
    found = [key for key in keys if key.type == LOG and key.name == origin]
    require(found, "origin", f"no verifier key was given for the log {show(origin)}")
    return found


def open_checkpoint(note: bytes, keys: Sequence[Key]) -> Checkpoint:
    """Verify a checkpoint. A key of its log must have signed it, and no known key's signature may be wrong."""
    return _open(note, tuple(keys))


@lru_cache(maxsize=16)  # proofs come under the same checkpoint until the next write
def _open(note: bytes, keys: tuple[Key, ...]) -> Checkpoint:
    checkpoint = parse_checkpoint(note)
    logs = log_keys(keys, checkpoint.origin)
    signatures = list(checkpoint.signatures)
    for key in keys:
        lines = [i for i, line in enumerate(signatures) if (line.name, line.id) == (key.name, key.id)]
        require(len(lines) < 2, "format", f"key {key.id} has signed the checkpoint twice")
        for i in lines:
            signatures[i] = _check(checkpoint, key, signatures[i])
    signed = any(line.key in logs for line in signatures)
    require(signed, "signature", f"the known key of {show(checkpoint.origin)} has not signed the checkpoint")
    return Checkpoint(checkpoint.origin, checkpoint.size, checkpoint.root, note, tuple(signatures))


def _check(checkpoint: Checkpoint, key: Key, line: Signature) -> Signature:
    message = f"{checkpoint.origin}\n{checkpoint.size}\n{encode64(checkpoint.root)}\n".encode()
    seconds, signature = None, line.data
    if key.type != LOG:
        seconds, signature = int.from_bytes(signature[:8], "big"), signature[8:]
        require(seconds < 2**63, "signature", f"the cosignature of {show(key.label)} has an invalid time")
        if key.type == WITNESS:
            message = b"cosignature/v1\ntime %d\n%s" % (seconds, message)
        else:
            message = _subtree_message(checkpoint, key.name, seconds)
    valid = key.verify(message, signature)
    require(valid is not False, "signature", f"the signature of {show(key.label)} on the checkpoint is wrong")
    return Signature(line.name, line.id, line.data, key, bool(valid), seconds)


def _subtree_message(checkpoint: Checkpoint, cosigner: str, seconds: int) -> bytes:
    name, origin = cosigner.encode(), checkpoint.origin.encode()
    signer = bytes([len(name)]) + name + seconds.to_bytes(8, "big")
    tree = bytes([len(origin)]) + origin + bytes(8) + checkpoint.size.to_bytes(8, "big") + checkpoint.root
    return b"subtree/v1\n\x00" + signer + tree
