"""Verifies the exact bytes of proof files of every kind."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from copy import copy

from ..errors import ProofError
from . import canonical as c
from .checkpoint import Checkpoint, open_checkpoint
from .keyproofs import verify_key, verify_op, verify_versions
from .keys import LOG, Key
from .merkle import Path
from .policy import Policy
from .prooffile import MAX_FILE, ProofFile
from .rangeproofs import verify_range
from .reader import Reader, decimal, decode64, decode_hash, encode64, require, sha256, show, to_bytes
from .records import parse_proven
from .results import ConsistencyResult, HandoverResult, RecordResult, Result, SignedResult
from .rows import verify_rows, verify_rows_within
from .signedproofs import Succession, verify_signed
from .transition import verify_transition

MAX_ROWS_FILE = 4 * MAX_FILE
_SIZE = c.members({"size": lambda r: c.integer(r, 63)})


def _verify_consistency(proof: ProofFile) -> Result:
    size, root = c.parse(_SIZE, proof.subject)["size"], decode_hash(proof.body.line(b"root"))
    proof.path.prove_prefix(size, root)
    return ConsistencyResult(*proof.head(f"size:{size}"), size, root)


_CLAIMS: dict[str, Callable[[ProofFile], Result]] = {
    "present": verify_key,
    "absent": verify_key,
    "history": verify_versions,
    "past": verify_versions,
    "op": verify_op,
    "list": verify_range,
    "count": verify_range,
    "consistency": _verify_consistency,
    "transition": verify_transition,
}


def _sum(head: bytes) -> bytes:
    return sha256(head)[:8].hex().encode()


def proof_of_itself(checkpoint: Checkpoint) -> bytes:
    """Return the consistency proof from a checkpoint to itself, which makes the checkpoint a proof file."""
    subject, root = c.encode({"size": checkpoint.size}), encode64(checkpoint.root)
    head = f"graven-proof 1\nclaim consistency\nsubject {subject}\nroot {root}\n".encode()
    return b"%ssum %s\n\n%s" % (head, _sum(head), checkpoint.note)


def _begins(r: Reader, name: bytes) -> bool:
    if not r.skip(name):
        return False
    version = decimal(r.until())
    require(version == 1, "version", f"the file has the unknown version {version}; use a newer verifier")
    return True


class Verifier:
    """Verifies proofs against the keys that it is given, and trusts nothing else. It is immutable.

    `keys` are verifier keys of logs and of cosigners. A policy adds its own keys, and requires its quorum.
    Every refusal is a ProofError.
    """

    def __init__(self, *keys: str, policy: Policy | None = None) -> None:
        self._keys = [Key.parse(text) for text in keys]
        self._former: list[Key] = []
        self._policy = policy
        if policy:
            self._keys += policy.logs + policy.witnesses
        require(self.log_keys, "format", "no verifier key of a log was given")

    @property
    def log_keys(self) -> list[str]:
        return [key.text for key in self._keys if key.type == LOG]

    def verify(
        self, file: bytes | str, *, subject: str | None = None, min_size: int = 0, actor: str | None = None
    ) -> Result:
        """Return what a proof file proves.

        A proof can be valid and about something else, so give the `subject` that you expect. A checkpoint with fewer
        than `min_size` records is refused. With `actor`, the proof must be a transaction that this key has signed.
        """
        r = Reader(to_bytes(file))
        require(len(r.data) <= MAX_ROWS_FILE, "unverified", "the file has more than 256 MiB")
        try:
            if r.skip(b"graven-rows 3\n"):
                result: Result = verify_rows_within(r, self._verify)
            elif r.skip(b"graven-rows 2\n"):
                result = verify_rows(r, self._verify, 2)
            elif _begins(r, b"graven-rows "):
                result = verify_rows(r, self._verify)
            else:
                result = self._verify(r.data, None if actor is None else Key.parse(actor))
        except ProofError as error:
            if error.code == "damaged":
                error.proof = r.data
            raise
        size = result.checkpoint.size
        require(size >= min_size, "too_old", f"the checkpoint covers {size} records, but the log has had {min_size}")
        require(actor is None or isinstance(result, SignedResult), "subject", "the proof is not a signed transaction")
        if subject is not None:
            result.check_subject(subject)
        return result

    def follow(self, handover: bytes | str) -> Verifier:
        """Return a verifier with the key that a handover proof leads to. The old key no longer counts."""
        result = self.verify(handover)
        if not isinstance(result, HandoverResult):
            raise ProofError(f"the proof is about {show(result.subject)}, expected a handover", "subject")
        successor, now = copy(self), Key.parse(result.log_key)
        successor._keys = [now, *(key for key in self._keys if (key.type, key.name) != (LOG, now.name))]
        successor._former = list(dict.fromkeys([*self._former, *map(Key.parse, result.former_keys)]))
        return successor

    def open_checkpoint(self, note: bytes | str) -> Checkpoint:
        """Verify a signed checkpoint."""
        return self._open(to_bytes(note), self._keys)

    def open_kept(self, note: bytes) -> Checkpoint:
        """Verify a checkpoint that you accepted earlier, and that a former key may have signed.

        Never use it for a checkpoint from someone else: whoever stole a former key can sign anything with it.
        """
        return open_checkpoint(note, self._keys + self._former)

    def _open(self, note: bytes, keys: Sequence[Key]) -> Checkpoint:
        checkpoint = open_checkpoint(note, keys)
        if self._policy:
            self._policy.check(checkpoint)
        return checkpoint

    def _read_tail(self, r: Reader, keys: Sequence[Key]) -> tuple[Checkpoint, Path]:
        hashes = r.hashes()
        checkpoint = self._open(r.rest(), keys)
        return checkpoint, Path(checkpoint.size, checkpoint.root, hashes)

    def _verify(self, data: bytes, actor: Key | None = None) -> Result:
        require(len(data) <= MAX_FILE, "unverified", "the proof has more than 64 MiB")
        r = Reader(data)
        if _begins(r, b"c2sp.org/tlog-proof@v"):
            line, seq = decode64(r.line(b"extra")), decimal(r.line(b"index"))
            checkpoint, path = self._read_tail(r, self._keys)
            path.prove_lines([(seq, line)])
            return RecordResult("record", f"record:{seq}", checkpoint, data, parse_proven(seq, line))

        r.expect(_begins(r, b"graven-proof "), "a proof file")
        kind = r.line(b"claim").decode(errors="replace")
        if kind not in _CLAIMS and kind not in ("signed", "handover"):
            require(re.fullmatch("[a-z0-9-]+", kind), "format", f"{show(kind)} is not a claim")
            raise ProofError(f"the claim {show(kind)} is unknown; use a newer verifier", "version")
        subject = r.line(b"subject")
        end = data.find(b"\nsum ", r.at - 1) + 1
        r.expect(end, "a line 'sum'")
        body = Reader(r.take(end - r.at))
        require(r.line(b"sum") == _sum(data[:end]), "format", "the sum is wrong, so the file was changed")

        if kind == "handover":  # it says itself which key must have signed its checkpoint
            succession = Succession(subject, body)
            tail = self._read_tail(r, succession.follow(self._keys))
            return succession.prove(ProofFile(data, kind, subject, body, *tail))
        proof = ProofFile(data, kind, subject, body, *self._read_tail(r, self._keys))
        result = verify_signed(proof, actor, self._verify) if kind == "signed" else _CLAIMS[kind](proof)
        body.end()
        return result
