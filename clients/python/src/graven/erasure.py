"""Checks a server's claim that a value was erased (docs/format.md, sections 26.4 and 28)."""

from __future__ import annotations

from .errors import AccessError, ErasedError, ErasureClaim, GravenError, ProofError, ServerError, VerificationError
from .listing import Query, list_items
from .session import Session
from .verify import KeyResult, Op, Record, subjects
from .verify import canonical as c
from .verify.records import SYSTEM_SPACE

_DISPOSAL = c.members(
    {
        "v": c.between(1, 1),
        "record": c.integer,
        "from": c.integer,
        "to": c.integer,
        "list?": c.value_id,
        "table": c.value_id,
    }
)


def _is_shredded(session: Session, claim: ErasureClaim, op: Op) -> bool:
    if op.enc != f"ctr1.{claim.data_key}":
        raise VerificationError("the server says that a data key was shredded, but the value is not encrypted with it")
    subject = subjects.past(f"retention/shred/{claim.data_key}", None, space=SYSTEM_SPACE)
    fact = session.prove(subject, KeyResult).result.version
    return fact is not None and not fact.deleted and fact.seq == claim.seq


def _block_held(session: Session, disposal: c.Fields, first: int, last: int, own: Record, op: Op) -> bool:
    """Report whether one of the records from `first` to `last` put the value of an op into a disposed block."""
    records = range(max(first, disposal["from"]), min(last, disposal["to"]) + 1)
    block = session.record(disposal["record"]) if records else None
    if not block or block.kind != "block" or block.fields.get("class") != session.class_of(own):
        return False
    return any(
        lists.get(op.id, "") == disposal.get("list") and record.fields.get("class") == own.fields.get("class")
        for record, lists in map(session.values_of, records)
    )


def _is_disposed_of(session: Session, claim: ErasureClaim, seq: int, op: Op) -> bool:
    """Check that the claimed record is a disposal, and that a disposed block held the value of record `seq`.

    These may be two disposals: if several classes had the same bytes, a server names that of any one.
    """
    own, earlier = session.values_of(seq).record, []
    named = covered = False
    for fact, _, value in list_items(session, Query(b"retention/dispose/", values=True, space=SYSTEM_SPACE)):
        named = named or fact.seq == claim.seq
        try:
            disposal = c.parse(_DISPOSAL, value.data if value else b"")
        except ProofError:
            continue
        # Ciphertext is unique. A later record may repeat a value in clear text, and then refers to the earlier block.
        exact = not op.enc or seq <= disposal["to"] and fact.seq == claim.seq
        same_kind = disposal.get("list") == op.fields.get("chunks")
        if not covered and exact and same_kind and disposal["from"] <= seq <= fact.seq:
            at = seq
            if seq > disposal["to"]:
                at = claim.first_record
                earlier.append(disposal)
            covered = _block_held(session, disposal, at, at, own, op)
        if named and covered:
            return True
    return named and any(_block_held(session, disposal, 0, seq, own, op) for disposal in earlier)


def check_erasure(session: Session, said: ServerError, seq: int, op: Op) -> GravenError:
    """Return the error to raise after the server has said that the value of an op in record `seq` is erased."""
    claim = said.erasure
    if claim is None:
        return VerificationError("the server says that the value is erased, but names no record that erased it")
    try:
        proven = _is_shredded(session, claim, op) if claim.data_key else _is_disposed_of(session, claim, seq, op)
    except AccessError:
        proven = False
    else:
        # After a restore, a server's keyring can be newer than its ledger. It then cannot date the record.
        beyond_ledger = not claim.dated and (claim.data_key or claim.seq >= session.state.refresh())
        if not proven and not beyond_ledger:
            return VerificationError(f"the ledger does not show that record {claim.seq} erased the value")
    if not proven and not session.trust_erasures:
        return VerificationError(
            f"the server says that record {claim.seq} erased the value, but that could not be verified; "
            "use a grant that may read the entire vault, or pass trust_erasures=True"
        )
    how = f"shredded data key {claim.data_key}" if claim.data_key else "disposed of its block"
    doubt = "" if proven else "; the server says so, but the client could not verify it"
    error = ErasedError(f"the value was erased by record {claim.seq}, which {how}{doubt}")
    error.seq, error.data_key, error.proven = claim.seq, claim.data_key, proven
    return error
