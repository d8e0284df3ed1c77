"""Checks a server's claim that a value was erased (docs/format.md, sections 26.4, 28 and 52.4)."""

from __future__ import annotations

import re

from .errors import (
    AccessError,
    ErasedError,
    ErasureClaim,
    GravenError,
    LostError,
    ProofError,
    ServerError,
    UnverifiedError,
    VerificationError,
)
from .listing import Query, list_items
from .session import Session
from .shared import fact_of
from .verify import KeyResult, Op, OpResult, Record, RecordResult, Result, id_of, subjects
from .verify import canonical as c
from .verify.records import SYSTEM_SPACE

_MAX_PROOFS = 4
_DISPOSAL = c.members(
    {
        "v": c.between(1, 2),
        "record": c.integer,
        "from": c.integer,
        "to": c.integer,
        "list?": c.value_id,
        "value?": c.value_id,
        "table": c.value_id,
        "moved?": c.matching("[0-9a-f]{8}(?: [0-9a-f]{8})*"),
    }
)


def _takes(disposal: c.Fields, value: str) -> bool:
    """Report whether a disposal is well-formed, does not move a value, and is not that of another value's copy."""
    optional = [name for name in ("list", "value", "moved") if name in disposal]
    forms = (["value"], ["moved"]) if disposal["v"] == 2 else ([], ["list"])
    moved = value.removeprefix("sha256:")[:8] in disposal.get("moved", "")
    return optional in forms and not moved and disposal.get("value", value) == value


def _refuse_newer(text: bytes, seq: int) -> None:
    """Raise an error that accuses nobody if a proven disposal has a version that this client does not know."""
    if re.match(rb'\{"v":(?:[3-9]|[1-9][0-9]+)[,}]', text):
        raise ProofError(f"the disposal in record {seq} has a newer version; upgrade this client", "version")


def _fact_key(claim: ErasureClaim) -> str:
    return f"retention/lost/{claim.lost}/{claim.data_key}" if claim.lost else f"retention/shred/{claim.data_key}"


def _is_shredded(session: Session, claim: ErasureClaim, op: Op) -> bool:
    if op.enc != f"ctr1.{claim.data_key}":
        raise VerificationError("the server says that a data key was shredded, but the value is not encrypted with it")
    subject = subjects.past(_fact_key(claim), None, space=SYSTEM_SPACE)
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
        if fact.seq == claim.seq:
            named = True
            _refuse_newer(value.data if value else b"", fact.seq)
        try:
            disposal = c.parse(_DISPOSAL, value.data if value else b"")
        except ProofError:
            continue
        # Ciphertext is unique. A later record may repeat a value in clear text, and then refers to the earlier block.
        exact = not op.enc or seq <= disposal["to"] and fact.seq == claim.seq
        same_kind = disposal.get("list") == op.fields.get("chunks") and _takes(disposal, op.id)
        if not covered and exact and same_kind and disposal["from"] <= seq <= fact.seq:
            at = seq
            if seq > disposal["to"]:
                at = claim.first_record
                earlier.append(disposal)
            covered = _block_held(session, disposal, at, at, own, op)
        if named and covered:
            return True
    return named and any(_block_held(session, disposal, 0, seq, own, op) for disposal in earlier)


def _shows_disposal(session: Session, disposal: c.Fields, results: list[Result], seq: int, op: Op) -> bool:
    """Check the proofs of a block's record, of the put in record `seq`, and of the put that it repeats, if any."""
    puts = [result for result in results if isinstance(result, OpResult)]
    if not puts or not isinstance(results[0], RecordResult):
        return False
    block, first = results[0].record, puts[-1].record.seq
    expected = op.id, disposal.get("list"), block.fields.get("class")
    return (
        (block.kind, block.seq, puts[0].record.seq) == ("block", disposal["record"], seq)
        and disposal["from"] <= first <= min(disposal["to"], seq)
        and _takes(disposal, op.id)
        and (not op.enc or first == seq)
        and all((put.op.id, put.op.fields.get("chunks"), session.class_of(put.record)) == expected for put in puts)
    )


def _erasing_record(session: Session, claim: ErasureClaim, seq: int, op: Op) -> int:
    """Verify the proofs that a prefix grant gets with the claim (docs/reference/http.md), and return their record."""
    shown, *others = (session.trust.proven(0, file) for file in claim.proofs[:_MAX_PROOFS])
    if fact := fact_of(shown):
        if claim.data_key:
            valid = op.enc == f"ctr1.{claim.data_key}" and fact.key == _fact_key(claim).encode()
        else:
            text = claim.disposal.encode(errors="replace")
            recorded = fact.key.startswith(b"retention/dispose/") and fact.id == id_of(text) and seq <= fact.seq
            if recorded:
                _refuse_newer(text, fact.seq)
            valid = recorded and _shows_disposal(session, c.parse(_DISPOSAL, text), others, seq, op)
        if valid:
            return fact.seq
    raise VerificationError(f"the server's proofs do not show that record {claim.seq} erased the value")


def check_erasure(session: Session, said: ServerError, seq: int, op: Op) -> GravenError:
    """Return the error to raise after the server has said that the value of an op in record `seq` is erased."""
    claim = said.erasure
    if claim is None:
        return VerificationError("the server says that the value is erased, but names no record that erased it")
    if claim.lost and not claim.data_key:
        return VerificationError("the server says that the value is lost, but names no data key")
    try:
        if claim.proofs:
            claim, proven = claim._replace(seq=_erasing_record(session, claim, seq, op)), True
        else:
            proven = _is_shredded(session, claim, op) if claim.data_key else _is_disposed_of(session, claim, seq, op)
    except AccessError:
        proven = False
    else:
        # After a restore, a server's keyring can be newer than its ledger. It then cannot date the record.
        beyond_ledger = not claim.dated and (claim.data_key or claim.seq >= session.state.refresh())
        if not proven and (claim.lost or not beyond_ledger):
            return VerificationError(f"the ledger does not show that record {claim.seq} erased the value")
    by = f"record {claim.seq}" if proven or claim.dated else "a record that its ledger lacks"
    if not proven and not session.trust_erasures:
        did = "wrote off" if claim.lost else "erased"
        advice = "use a grant that may read the entire vault"
        if claim.data_key and not claim.dated:
            advice = 'ask an admin to run "graven keyring write-off"'
        return UnverifiedError(
            f"the server says that {by} {did} the value, but that could not be verified; "
            f"{advice}, or pass trust_erasures=True"
        )
    how = f"shredded data key {claim.data_key}" if claim.data_key else "disposed of its block"
    doubt = "" if proven else "; the server says so, but the client could not verify it"
    error = ErasedError(f"the value was erased by {by}, which {how}{doubt}")
    if claim.lost:
        state = "was erased by a lost record" if claim.lost == "shred" else "is lost"
        error = LostError(f"the value {state}: {by} wrote off data key {claim.data_key}{doubt}")
    error.seq, error.data_key, error.proven = claim.seq, claim.data_key, proven
    return error
