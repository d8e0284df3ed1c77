"""What a read of a shared batch of events requires besides its hash (docs/format.md §58)."""

from __future__ import annotations

from collections.abc import Iterable

from .errors import UnverifiedError
from .events.batches import is_shared_type
from .trust import Trust
from .verify import KeyResult, Op, OpResult, Result, Version
from .verify.reader import to_bytes
from .verify.records import SYSTEM_SPACE, USER_SPACE

_ERASING_FACTS = "retention/shred/", "retention/lost/shred/", "retention/lost/key/"


def is_shared(op: Op) -> bool:
    """Report whether an op puts a batch whose lines are encrypted one by one."""
    return bool(op.enc) and (op.kind, op.space) == ("put", USER_SPACE) and is_shared_type(to_bytes(op.type))


def fact_of(result: Result) -> Version | None:
    """Return the put in the system space that a proof of a key or of an op shows."""
    fact = result.version if isinstance(result, KeyResult) else None
    if isinstance(result, OpResult):
        fact = Version(result.record.seq, result.op)
    return fact if fact and (fact.op.kind, fact.op.space) == ("put", SYSTEM_SPACE) else None


def check_erased(trust: Trust, data_keys: Iterable[str], proofs: list[str]) -> None:
    """Require a proof that each data key is gone. An erasure is final, so any checkpoint of this history serves."""
    facts = {fact.key for file in proofs if (fact := fact_of(trust.proven(0, file)))}
    for data_key in data_keys:
        if not any((prefix + data_key).encode() in facts for prefix in _ERASING_FACTS):
            raise UnverifiedError(
                f"the server says that the events under data key {data_key} are erased, but has not proven it; "
                "pass trust_erasures=True to accept that"
            )
