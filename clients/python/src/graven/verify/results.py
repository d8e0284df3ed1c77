"""What verified proofs show. docs/prove/proofs.md says what each kind proves, and what it does not."""

from __future__ import annotations

from dataclasses import dataclass, field

from ..errors import ProofError
from . import subjects
from .checkpoint import Checkpoint
from .encryption import OVERHEAD, hash_whole, key_for
from .lines import read_value_key
from .reader import show, to_bytes
from .records import Op, Record
from .statetree import Leaf, Part


@dataclass(frozen=True)
class Version:
    """A version of a key: the op that wrote or deleted it, and the number of that op's record."""

    seq: int
    op: Op

    @property
    def key(self) -> bytes:
        return self.op.key

    @property
    def n(self) -> int:
        """The number of the version, from 1."""
        return self.op.n

    @property
    def deleted(self) -> bool:
        return self.op.kind == "delete"

    @property
    def id(self) -> str:
        """The SHA-256 of the stored value, which is ciphertext in an encrypted class. A deletion has none."""
        return self.op.id

    @property
    def size(self) -> int:
        """The length of the value in bytes, before any encryption. A shared batch of events is shorter than this."""
        return max(self.op.size - OVERHEAD, 0) if self.op.enc.startswith("ctr1.") else self.op.size

    @property
    def type(self) -> str:
        """The media type, or nothing."""
        return self.op.type


@dataclass(frozen=True)
class Result:
    """A verified proof. `kind` is the word of its claim, and `file` is the proof's exact bytes."""

    kind: str
    subject: str
    checkpoint: Checkpoint
    file: bytes = field(repr=False)

    def is_about(self, subject: str) -> bool:
        return subject == self.subject

    def check_subject(self, subject: str) -> None:
        """Refuse a valid proof of something else."""
        if not self.is_about(subject):
            raise ProofError(f"the proof is about {show(self.subject)}, expected {show(subject)}", "subject")

    def check_value(self, value: bytes | str, value_key: str | None = None) -> None:
        """Require that the proof is about exactly this value. The plaintext of an encrypted one needs its key."""
        ops = [op for op in self._ops() if op.id]
        if len(ops) != 1:
            raise ProofError(f"the proof of {show(self.subject)} is about {len(ops)} values, expected 1", "value")
        hash_whole(to_bytes(value), key_for(ops[0].enc, value_key, read_value_key)).check(ops[0].id)

    def _ops(self) -> list[Op]:
        return []


@dataclass(frozen=True)
class StateResult(Result):
    """A claim about the state that `commit` has. `at` is the record that the claim is as of, or 0 for the newest."""

    commit: Record
    at: int

    def is_about(self, subject: str) -> bool:
        # A claim about now is also a claim about the position of its commit.
        return subject == self.subject or not self.at and subject == self._subject_at_commit()

    def _subject_at_commit(self) -> str:
        return subjects.pinned(self.subject, self.commit.seq)


@dataclass(frozen=True)
class KeyResult(StateResult):
    """Kinds present, absent and past. `version` is None if the key was never written, and may be a deletion."""

    space: int
    key: bytes
    version: Version | None
    created: int = field(default=0, repr=False, compare=False)  # the record that wrote version 1

    def _subject_at_commit(self) -> str:
        return subjects.past(self.key, self.commit.seq, space=self.space)

    def _ops(self) -> list[Op]:
        return [self.version.op] if self.version else []


@dataclass(frozen=True)
class HistoryResult(StateResult):
    """All versions of a key, the newest first."""

    space: int
    key: bytes
    versions: list[Version]


@dataclass(frozen=True)
class ListResult(StateResult):
    """All live keys of a range as of `commit`, in the list's direction. `more` says that the limit was reached."""

    entries: list[Version]
    more: bool
    leaves: list[Leaf] = field(default_factory=list, repr=False, compare=False)  # in the range, deleted keys too


@dataclass(frozen=True)
class CountResult(StateResult):
    count: int
    parts: list[Part] = field(default_factory=list, repr=False, compare=False)  # in key order, also outside the range


@dataclass(frozen=True)
class RowsResult(StateResult):
    """Rows of an SQL table as text. `whole` says that they are all of its rows."""

    table: str
    columns: list[str]
    rows: list[list[str | None]]
    whole: bool


@dataclass(frozen=True)
class ConsistencyResult(Result):
    """The log had this root at this size."""

    size: int
    root: bytes


@dataclass(frozen=True)
class RecordResult(Result):
    record: Record

    def _ops(self) -> list[Op]:
        return list(self.record.fields.get("ops", []))


@dataclass(frozen=True)
class OpResult(Result):
    """Op number `number` of a transaction."""

    record: Record
    number: int
    op: Op

    def _ops(self) -> list[Op]:
        return [self.op]


@dataclass(frozen=True)
class SignedResult(Result):
    """A transaction that carries a signature. `checked` says that it is a valid one of the actor that was given."""

    record: Record
    ops: list[Op]
    checked: bool

    def _ops(self) -> list[Op]:
        return self.ops


@dataclass(frozen=True)
class Predecessor:
    """An earlier origin, its last recovered checkpoint, and the size of its newest lost one, or 0 if none is known."""

    origin: str
    size: int
    root: bytes
    lost_size: int
    reason: str

    def __str__(self) -> str:
        lost = "any later records"
        if self.lost_size:
            lost = f"records {self.size} to {self.lost_size - 1}, and any later ones,"
        kept = f"the first {self.size} records of {self.origin!r} were recovered"
        return f"{kept}; {lost} are lost; reason: {self.reason!r}"


@dataclass(frozen=True)
class HandoverResult(Result):
    """The log has had `log_key` since authority document `number` in record `seq`."""

    number: int
    seq: int
    log_key: str
    former_keys: list[str]
    predecessors: tuple[Predecessor, ...] = ()


@dataclass(frozen=True)
class TransitionResult(Result):
    """The group of `records` after the first `size` records leads from the state `before` to that of `commit`."""

    commit: Record
    size: int
    records: int
    writes: int
    before: bytes
