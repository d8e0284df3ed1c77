"""Asks a server for proofs, and checks that each is about what was asked."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import Generic, NamedTuple, TypeVar

from .errors import AccessError, GravenError, ProofError, ServerError, VerificationError
from .events.batches import STORED_TIMES
from .messages import Message
from .shared import check_erased, is_shared
from .state import State
from .transport import TooLargeError, Transport
from .trust import Trust, must_exist
from .verify import Op, Policy, Record, RecordResult, Result, StateResult, id_of, subjects
from .verify.encryption import ValueKey, hash_whole
from .verify.lines import FullKey, read_value_key
from .verify.reader import show
from .verify.records import check_request, ops_of

R = TypeVar("R", bound=Result)

DEFAULT_CLASS = "main"

# The size of a wide transaction is only the log's claim. 100,000 ops with the longest keys have half of this.
_MAX_OP_LINES = 256 << 20
_KEPT_RECORDS = 7
# A quotation mark inside a key is escaped, so these match only the subject's own last member.
_TIME = re.compile(r',?"time":"([^"]*)"}\Z')
_POSITION = re.compile(r'"at":([0-9]{1,20})}\Z')


class Plaintext(NamedTuple):
    """A verified value, and its key if it is stored encrypted."""

    data: bytes
    key: ValueKey | None


@dataclass(frozen=True)
class Proven(Generic[R]):
    """A result, and the values that came with it, by the id and the `enc` that an op must have for each."""

    result: R
    values: dict[tuple[str, str], Plaintext]

    def value_of(self, op: Op) -> Plaintext | None:
        """The sealed lines of a shared batch have its id too, with the shorter key. They are not its plaintext."""
        value = self.values.get((op.id, op.enc))
        return value if value and isinstance(value.key, FullKey) == is_shared(op) else None


class StoredValues(NamedTuple):
    """A record, and the ids of its values, each with the id of its chunk list if it has one."""

    record: Record
    lists: dict[str, str | None]


def _values(answer: Message) -> dict[tuple[str, str], Plaintext]:
    values = {(id_of(data), ""): Plaintext(data, None) for data in answer.datas("values")}
    for decrypted in answer.messages("decrypted"):
        data, key = decrypted.data("value"), read_value_key(decrypted.text("valueKey"))
        values[hash_whole(data, key).id, key.enc] = Plaintext(data, key)
    return values


def _has_proof(subject: str, known_size: int) -> bool:
    """Report whether a log of this size must have a proof of the subject, if only one of absence."""
    if subject.startswith(("op:", "signed:", "transition:", "handover:")) or _TIME.search(subject):
        return False
    if size := re.fullmatch("size:([0-9]{1,20})", subject):
        return 0 < int(size[1]) <= known_size
    position = re.fullmatch("record:([0-9]{1,20})", subject) or _POSITION.search(subject)
    return (int(position[1]) if position else 0) < known_size


def _answering(result: Result, subject: str) -> str:
    """Return the subject that the result must have. The newest state answers for any time from its commit on."""
    if not isinstance(result, StateResult) or not subject.startswith(("past:", "history:", "list:", "count:")):
        return subject
    time = _TIME.search(subject)
    if time and not result.at and result.commit.fields["time"] <= time[1]:
        subject = subject[: time.start()] + "}"
    elif time or _POSITION.search(subject):
        return subject
    return subjects.pinned(subject, result.checkpoint.size - 1)


class Session:
    """The verified requests from which the operations of a Client are built."""

    def __init__(self, transport: Transport, state: State, witnesses: Policy | None, trust_erasures: bool) -> None:
        self.transport, self.state, self.trust_erasures = transport, state, trust_erasures
        self.trust = Trust(transport, state, witnesses)
        self._values: dict[int, StoredValues] = {}

    def ask(
        self,
        method: str,
        fields: dict[str, object],
        subject: str,
        kind: type[R],
        page_length: int = 0,
        headers: dict[str, str] | None = None,
    ) -> tuple[R, Message]:
        """Call a method whose answer must prove the subject. A page of a history proves its newest version instead."""
        sent = {"Graven-Limit": str(page_length)} if page_length else dict(headers or {})
        if fields.get("values"):  # shared batches then come as plaintext
            sent["Graven-Events-Version"] = str(STORED_TIMES)

        def send(known_size: int) -> Message:
            body = self.transport.encode({**fields, "knownSize": known_size})
            try:
                return self.transport.call_encoded(method, body, sent)
            except ServerError:
                with must_exist(_has_proof(subject, known_size)):
                    raise

        result, answer = self.trust.ask(send)
        if page_length and result.kind != "history":
            subject = "past:" + subject.removeprefix("history:")
        result.check_subject(_answering(result, subject))
        if not isinstance(result, kind):
            raise ProofError(f"the proof of {show(subject)} has the unexpected kind {result.kind}", "subject")
        return result, answer

    def prove(self, subject: str, kind: type[R], *, values: bool = False, cosigned: bool = False) -> Proven[R]:
        result, answer = self.ask("Prove", {"subject": subject, "values": values, "cosigned": cosigned}, subject, kind)
        received = _values(answer)
        erased = [id for _, key in received.values() if isinstance(key, FullKey) for id in key.sealed]
        if erased and not self.trust_erasures:
            check_erased(self.trust, erased, answer.texts("erasures"))
        return Proven(result, received)

    def record(self, seq: int) -> Record:
        return self.prove(f"record:{subjects.check_integer('seq', seq)}", RecordResult).result.record

    def ops(self, record: Record) -> list[Op]:
        """Return the ops of a proven record. Those of a wide transaction are fetched."""
        wide = record.fields.get("wide")
        if not wide:
            return ops_of(record)
        if wide["size"] > _MAX_OP_LINES:
            raise GravenError(f"record {record.seq} has {wide['size']} bytes of ops, but the limit is {_MAX_OP_LINES}")
        try:
            with must_exist():
                lines = self.transport.fetch("GET", f"/records/{self.transport.vault}/{record.seq}", wide["size"])
        except TooLargeError:  # this limit is the log's, and not the client's
            raise VerificationError(f"the ops of record {record.seq} are longer than the record says") from None
        ops = ops_of(record, lines)
        check_request(record, ops)
        return ops

    def values_of(self, seq: int) -> StoredValues:
        """Keep the last results, because the values of a wide transaction are often read one after the other."""
        values = self._values.get(seq % _KEPT_RECORDS)
        if not values or values.record.seq != seq:
            record = self.record(seq)
            lists = {op.id: op.fields.get("chunks") for op in self.ops(record) if op.kind in ("put", "append")}
            values = self._values[seq % _KEPT_RECORDS] = StoredValues(record, lists)
        return values

    def class_of(self, tx: Record) -> str:
        """Return the retention class of a transaction. Its record does not name the vault's default class."""
        if tx.kind != "tx" or not tx.known:
            raise VerificationError(f"record {tx.seq} is not a transaction")
        try:
            return str(tx.fields.get("class") or self.record(0).fields.get("class"))
        except AccessError:
            return DEFAULT_CLASS
