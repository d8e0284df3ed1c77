"""Proofs about one key or one op (docs/format.md, sections 10.2, 10.4 and 10.7)."""

from __future__ import annotations

from ..errors import ProofError
from . import canonical as c
from . import statetree, subjects
from .merkle import Path
from .prooffile import MOMENT, ProofFile
from .reader import Reader, decimal, decode64, require
from .records import USER_SPACE, Op, Record, jump, parse_commit, parse_op, parse_record
from .results import HistoryResult, KeyResult, OpResult, Result, Version
from .statetree import Leaf, State

_KEY = c.members({"space?": c.space, "key": c.key})
_KEY_AT = c.members({"space?": c.space, "key": c.key, **MOMENT})
_OP = c.members({"seq": c.integer, "op": c.integer})


def _search(r: Reader, space: int, key: bytes) -> tuple[Version | None, int, Record]:
    """Read the lines from `op` to `commit`. Return the newest version, the record of the first, and the commit."""
    stored_key = bytes([space]) + key
    leaves: list[Leaf] = []
    newest, created, tree = None, 0, None
    own = r.skip(b"op ")
    if own or r.skip(b"leaf "):
        line, path = r.until(), Reader(decode64(r.line(b"path")))
        leaf = statetree.leaf_of_op(parse_op(line), path.varint(), path.varint()) if own else statetree.read_leaf(line)
        require((leaf.key == stored_key) == own, "proof", "the op or the leaf is of the wrong key")
        tree, leaves = statetree.climb(path, leaf, stored_key), [leaf]
        if leaf.op:
            newest, created = Version(leaf.seq, leaf.op), leaf.created
    state = State(r.lines(b"space"))
    state.add(space, tree)
    commit = parse_commit(r.line(b"commit"))
    state.check(commit, leaves)
    return newest, created, commit


def verify_key(proof: ProofFile) -> Result:
    subject = c.parse(_KEY, proof.subject)
    space, key = subject.get("space", USER_SPACE), subject["key"]
    version, created, commit = _search(proof.body, space, key)
    present = version is not None and not version.deleted
    require(present == (proof.kind == "present"), "proof", f"the key is not {proof.kind}")
    proof.prove_commit(commit, [])
    return KeyResult(*proof.head(subjects.key(key, space=space)), commit, 0, space, key, version, created)


def _read_transaction(r: Reader) -> tuple[Record, dict[int, Op]]:
    """Read a transaction, and those of its ops that the file shows, by their numbers."""
    tx = parse_record(r.line(b"record"), "tx")
    wide = tx.fields.get("wide")
    if not wide:
        return tx, dict(enumerate(tx.fields["ops"]))
    line = Reader(r.line(b"wide"))
    number, op = decimal(line.until(b" ")), parse_op(line.rest())
    siblings = decode64(r.line(b"siblings")) if wide["count"] > 1 else b""
    require(len(siblings) % 32 == 0, "format", "the siblings of an op are not whole hashes")
    hashes = tuple(siblings[i : i + 32] for i in range(0, len(siblings), 32))
    Path(wide["count"], wide["root"], hashes).prove_lines([(number, op.line)])
    return tx, {number: op}


def verify_versions(proof: ProofFile) -> Result:
    """Verify a history or a key in the past, by following the links from the newest version."""
    subject = c.parse(_KEY_AT, proof.subject)
    space, key = subject.get("space", USER_SPACE), subject["key"]
    version, created, commit = _search(proof.body, space, key)
    at, records = proof.read_moment(subject)
    require(at or proof.kind == "history", "format", "a claim about the past has no position or time")
    require(at < commit.seq, "proof", f"position {at} is not before commit {commit.seq}")

    def read_older(n: int, seq: int) -> Version:
        tx, ops = _read_transaction(proof.body)
        op = next((op for op in ops.values() if (op.space, op.key) == (space, key)), None)
        if tx.seq != seq or op is None or op.n != n:
            raise ProofError(f"expected version {n} of the key in record {seq}", "proof")
        statetree.check_links(op, seq, created)
        records.append(tx)
        return Version(seq, op)

    limit = at or commit.seq
    versions = []
    while version and created <= limit:
        if version.seq <= limit:
            versions.append(version)
            if proof.kind == "past" or version.n == 1:
                break
        op = version.op
        version = read_older(jump(op.n), op.skip) if op.skip > limit else read_older(op.n - 1, op.prev)
    proof.prove_commit(commit, records)
    if proof.kind == "past":
        return KeyResult(*proof.head(), commit, at, space, key, versions[0] if versions else None, created)
    return HistoryResult(*proof.head(), commit, at, space, key, versions)


def verify_op(proof: ProofFile) -> Result:
    subject = c.parse(_OP, proof.subject)
    seq, number = subject["seq"], subject["op"]
    tx, ops = _read_transaction(proof.body)
    require(tx.seq == seq and number in ops, "proof", f"the file does not show op {number} of record {seq}")
    proof.path.prove_lines([tx.leaf])
    return OpResult(*proof.head(), tx, number, ops[number])
