"""Finds the ops that wrote a value. Each hit is proven, but only the server says that there are no others."""

from __future__ import annotations

from collections.abc import Generator
from contextlib import closing
from dataclasses import dataclass, field
from datetime import datetime

from .download import Download
from .errors import ErasedError, GravenError, VerificationError
from .messages import Message
from .session import Session
from .trust import must_exist
from .verify import OpResult, Version, canonical
from .verify.encryption import OVERHEAD, StoredHash
from .verify.reader import to_bytes
from .verify.records import USER_SPACE


@dataclass(frozen=True)
class Hit:
    """Op number `op` of record `seq` wrote the value. `key` is None if the value was appended without one."""

    seq: int
    op: int
    key: bytes | None
    time: datetime
    proof: bytes = field(repr=False)


def _has_plaintext(session: Session, result: OpResult, value_id: str) -> bool:
    digest = StoredHash()
    try:
        for part in Download(session, Version(result.record.seq, result.op), result.number).parts():
            digest.update(part)
    except ErasedError:
        return False
    return digest.id == value_id


def _prove(session: Session, named: Message, value_id: str, encrypted_size: int) -> Hit | None:
    seq, number = named.number("seq"), named.number("op")
    with must_exist():
        result = session.prove("op:" + canonical.encode({"seq": seq, "op": number}), OpResult).result
    op = result.op
    candidate = op.enc and encrypted_size and op.size == encrypted_size
    same_key = (op.space, op.key) == (USER_SPACE, named.data("key64") or to_bytes(named.text("key")))
    if not same_key or op.id != value_id and not candidate:
        raise VerificationError(f"op {number} of record {seq} does not write {value_id} as the server says")
    if op.id != value_id and not _has_plaintext(session, result, value_id):
        return None
    return Hit(seq, number, op.key or None, result.record.time, result.file)


def find(session: Session, value_id: str, size: int | None) -> Generator[Hit, None, None]:
    """With a size, every encrypted value of that size is downloaded and compared too."""
    encrypted_size = 0 if size is None else size + OVERHEAD
    request = {"value": value_id, "encryptedSize": encrypted_size}
    done, attempts = (-1, -1), session.transport.attempts()
    while True:
        previous = (-1, -1)
        try:
            with must_exist(session.state.refresh()), closing(session.transport.stream("Find", request)) as messages:
                for message in messages:
                    place = message.number("seq"), message.number("op")
                    if place <= previous:
                        raise VerificationError(f"the server named record {place[0]} out of order, or twice")
                    previous = place
                    if place > done:  # a stream that broke starts again from the first hit
                        hit, done = _prove(session, message, value_id, encrypted_size), place
                        attempts.progressed()
                        if hit:
                            yield hit
            return
        except GravenError as error:
            if not attempts.again(error):
                raise
