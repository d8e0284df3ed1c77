"""Reads files as people save, paste and mail them (docs/prove/proofs.md, and docs/format.md, section 24).

It undoes only the changes that can be undone. The verifier then judges the exact bytes.
"""

from __future__ import annotations

import codecs
import os
import re
from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import TYPE_CHECKING, TypeVar

from ..errors import ProofError
from .keys import LOG, SIGNING_KEY_PREFIX, Key
from .policy import Policy
from .reader import decode64, require, show, to_bytes
from .results import Result
from .verifier import MAX_ROWS_FILE, Verifier

if TYPE_CHECKING:
    Text = bytes | str | os.PathLike[str]

T = TypeVar("T")

MAX_SMALL_FILE = 2 << 20
_HEADER = re.compile(rb"graven-(?:proof|rows|proposal)(?: |\xc2\xa0)[123]|c2sp\.org/tlog-proof@v1")
_FILLER = rb"(?:[ \t\r\n>=]|\xc2\xa0)*"
_BEGIN, _END = (re.compile(word + _FILLER + b"GRAVEN" + _FILLER + b"PROOF") for word in (b"BEGIN", b"END"))
_SKIPPED = re.compile(rb"=3D|=20|[ \t\r\n>=]|\xc2\xa0")
_ADVICE = "if the file was pasted or mailed, get the original, or ask for one from graven prove --armor"


def _decode(file: Text, limit: int) -> bytes:
    """Return a file as UTF-8 without a byte order mark."""
    if isinstance(file, os.PathLike):
        with open(file, "rb") as opened:
            file = opened.read(min(limit, os.fstat(opened.fileno()).st_size or limit) + 1)
    data = to_bytes(file)
    require(len(data) <= limit, "format", f"the file has more than {limit} bytes")
    if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)) and not data.startswith(codecs.BOM_UTF32_LE):
        try:
            return data.decode("utf-16").encode()
        except UnicodeDecodeError as error:
            raise ProofError(f"the file is not valid UTF-16 at byte {error.start}; it may be truncated") from None
    require(0 not in data[:4], "format", "the file is UTF-32, or UTF-16 without a byte order mark; save it as UTF-8")
    return data.removeprefix(codecs.BOM_UTF8)


def _normalize(data: bytes) -> bytes:
    """End each line with one line feed, and remove the blank lines at the end."""
    text = (data + b"\n").replace(b"\r\n", b"\n")
    filled = len(text.rstrip(b" \t\r\n"))
    return text[: text.index(b"\n", filled) + 1] if filled else b""


def _unfinished_line(data: bytes) -> bytes:
    """Return the last line if it has no line ending."""
    return data.rpartition(b"\n")[2].rpartition(b"\r")[2].strip()


def _signed_text(data: bytes) -> bytes:
    # With a line feed added, the start of an unknown key's signature would be well formed and go unnoticed.
    last = _unfinished_line(data)
    signature = last.rpartition(b" ")[2]
    whole = not last.startswith("\u2014".encode()) or len(signature) % 4 == 0 and signature.endswith(b"=")
    require(whole, "format", "the file is truncated inside a signature; get the original")
    return _normalize(data)


def _unarmor(text: bytes) -> bytes | None:
    # A plain proof is never searched, because a key in it may look like armor.
    begins = [] if _HEADER.match(text) else list(_BEGIN.finditer(text))
    if not begins:
        return None
    # Someone who reads the file would take the other proof for the one that was verified.
    require(len(begins) == 1 and not _HEADER.search(text), "format", "the file has more than one proof")
    begin, end = begins[0], _END.search(text, begins[0].end())
    if not end:
        raise ProofError("the armored proof is truncated; get the original")
    dashed = all(text.endswith(b"-----", 0, b.start()) and text.startswith(b"-----", b.end()) for b in (begin, end))
    require(dashed, "format", "the BEGIN or END line of the armor has lost its hyphens; get the original")
    digits = _SKIPPED.sub(b"", text[begin.end() + 5 : end.start() - 5])
    try:
        return decode64(digits + b"=" * (-len(digits) % 4))
    except ProofError:
        raise ProofError("the armored proof is incomplete, or is not base64; get the original") from None


def read_proof(file: Text, use: Callable[[bytes], T]) -> T:
    """Pass the exact bytes of a saved proof to `use`, which is usually a Verifier's `verify` or `follow`."""
    data = _decode(file, MAX_ROWS_FILE)
    if b"\r\n" in data and _HEADER.fullmatch(data.partition(b"\n")[0]):
        # The first line was not converted, so the carriage return may be part of what was signed.
        try:
            return use(data[:-1] if data.endswith(b"\n\n") else data)
        except ProofError as error:
            if error.code != "format":
                raise
    exact = _unarmor(data) or _signed_text(data)
    try:
        return use(exact)
    except ProofError as error:
        if error.code != "format":
            raise
        raise ProofError(f"{error}; {_ADVICE}") from None


def read_checkpoint(file: Text, use: Callable[[bytes], T]) -> T:
    """Pass the exact bytes of a saved checkpoint to `use`, which is usually a Verifier's `open_checkpoint`."""
    note = _signed_text(_decode(file, MAX_SMALL_FILE))
    try:
        return use(note)
    except ProofError:
        with suppress(ProofError):  # an origin may begin with U+FEFF
            return use(codecs.BOM_UTF8 + note)
        raise


def read_key(file: Text, key_type: int | None = LOG) -> str:
    """Return the first verifier key of a type in the output of `graven key`. None selects any type."""
    problem = ProofError("expected a verifier key, NAME+HHHHHHHH+base64, as graven key prints it")
    for line in _decode(file, MAX_SMALL_FILE).decode(errors="replace").split("\n"):
        text = line.strip().strip("\ufeff").strip()
        if not re.search(r"\+[0-9a-f]{8}\+", text) and SIGNING_KEY_PREFIX not in text:
            continue
        if SIGNING_KEY_PREFIX in text:  # no message may quote any part of it
            problem = ProofError("this is a signing key, which must stay private; use its verifier key")
            continue
        for spelling in ("\ufeff" + text, text):  # a name may begin with U+FEFF
            try:
                key = Key.parse(spelling)
                require(key_type in (None, key.type), "format", f"key {key.id} has type {key.type}, not {key_type}")
                return key.text
            except ProofError as error:
                problem = error
    raise problem


def read_policy(file: Text) -> Policy:
    """Read a saved witness policy."""
    data = _decode(file, MAX_SMALL_FILE)
    last = _unfinished_line(data).split()
    if len(last) == 2 and last[0] == b"quorum":  # a policy is not signed, so nothing else would show truncation
        longer = re.search(rb"(?m)^[ \t]*(?:witness|group)[ \t]+" + re.escape(last[1]) + rb"\S", data)
        require(not longer, "format", f"the quorum {show(last[1])} may be truncated; end its line with a line feed")
    return Policy(_normalize(data))


def verify_proof(
    proof: Text,
    log_key: Text | None = None,
    *,
    subject: str | None = None,
    value: bytes | str | None = None,
    value_key: str | None = None,
    handover: Text | None = None,
    policy: Text | None = None,
    cosigners: Iterable[Text] = (),
    actor: Text | None = None,
    min_size: int = 0,
) -> Result:
    """Verify a saved proof without a server, and return what it proves. Every refusal is a ProofError.

    Each file is given as its content, or as a `pathlib.Path`. `subject` and `value` are what the proof must be about.
    `handover` leads from `log_key` to the log's present key. `policy` names the witnesses that must have cosigned, and
    may name the log too. Each of `cosigners` must have cosigned. `actor` must have signed the transaction.
    """
    required = [read_key(key, None) for key in cosigners]
    logs = [] if log_key is None else [read_key(log_key)]
    verifier = Verifier(*logs, *required, policy=None if policy is None else read_policy(policy))
    if handover is not None:
        verifier = read_proof(handover, verifier.follow)
    signer = None if actor is None else read_key(actor, None)
    result = read_proof(proof, lambda data: verifier.verify(data, subject=subject, min_size=min_size, actor=signer))
    for key in map(Key.parse, required):
        result.checkpoint.require_cosigner(key)
    if value is not None:
        result.check_value(value, value_key)
    return result
