"""The records of the log and the ops of transactions (docs/format.md, section 2)."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import datetime
from functools import lru_cache

from ..errors import ProofError
from . import canonical as c
from .canonical import Fields, Grammar, Shape
from .keys import is_origin
from .merkle import Tree
from .reader import Reader, decode64, id_of, join_lines, require, utf8

USER_SPACE = 0x6B
SYSTEM_SPACE = 0x00
MAX_OPS = 100_000
MAX_LINE = 65_535


@dataclass(frozen=True)
class Op:
    """One op of a transaction. `kind` is put, delete, append or if. Members that an op lacks are empty or 0.

    `id` and `size` describe the stored value, which is ciphertext if `enc` is set. `n` is the number of the version
    that the op writes. `prev` and `skip` are the records of earlier versions.
    """

    kind: str
    space: int
    key: bytes
    id: str
    size: int
    type: str
    enc: str
    n: int
    prev: int
    skip: int
    line: bytes = field(repr=False)
    fields: Fields = field(repr=False, compare=False)

    @property
    def stored_key(self) -> bytes:
        """The key in the state tree, or nothing if the op has no key."""
        return self.key and bytes([self.space]) + self.key


@dataclass(frozen=True)
class Record:
    """One line of the log. `fields` has its members; for an unknown kind or version, only v, kind, seq and time."""

    kind: str
    seq: int
    line: bytes = field(repr=False)
    fields: Fields = field(repr=False, compare=False)

    @property
    def time(self) -> datetime:
        """The time by the log's clock. `fields["time"]` has the nanoseconds."""
        return c.to_datetime(self.fields["time"])

    @property
    def known(self) -> bool:
        return self.fields["v"] == 1 and self.kind in _KINDS

    @property
    def leaf(self) -> tuple[int, bytes]:
        return self.seq, self.line


def jump(n: int) -> int:
    """Return j(n), the version to which `skip` of version n leads."""
    rest, weight = n, 0
    while rest:
        weight = (1 << ((rest + 1).bit_length() - 1)) - 1
        rest -= weight
    return n - weight


def _links_fit(op: Fields) -> bool:
    n, prev, skip = op["n"], op["prev"], op["skip"]
    j = jump(n)
    return bool((prev == 0) == (n == 1) and (skip == 0) == (j == 0) and (skip == prev if j == n - 1 else skip < prev))


def _is_one_condition(op: Fields) -> bool:
    tests = len(op.keys() & {"absent", "present", "seq", "value"})
    if "key" in op:
        return tests == 1 and not op.keys() & {"from", "to", "since"}
    return tests == 0 and "since" in op


def _write(value: Grammar) -> Shape[Fields]:
    condition = c.where(c.members(_TESTS), lambda tests: len(tests) == 1, "one condition")
    links: Grammar = {"if?": condition, "prev": c.integer, "skip": c.integer, "n": c.positive}
    return c.where(c.members({"op": c.string, "space?": c.space, "key": c.key, **value, **links}), _links_fit, "links")


_NAME = c.matching("[a-z0-9][a-z0-9._-]{0,62}")
_CLASS = c.where(_NAME, lambda name: name != "log", "a class other than log")
_TESTS: Grammar = {"absent?": c.true, "present?": c.true, "seq?": c.integer, "value?": c.value_id}
_RANGE: Grammar = {"from?": c.key, "to?": c.key, "since?": c.integer}
_VALUE: Grammar = {
    "value": c.value_id,
    "size": c.integer,
    "type?": c.sized(1, 255),
    "chunks?": c.value_id,
    "enc?": _NAME,
}
_OPS = {
    b'{"op":"put"': _write(_VALUE),
    b'{"op":"delete"': _write({}),
    b'{"op":"append"': c.members({"op": c.string, **_VALUE}),
    b'{"op":"if"': c.where(
        c.members({"op": c.string, "space?": c.space, "key?": c.key, **_TESTS, **_RANGE}),
        _is_one_condition,
        "one condition",
    ),
}


def _op(r: Reader) -> Op:
    start = r.at
    for opening, shape in _OPS.items():
        if r.sees(opening):
            f = shape(r)
            return Op(
                kind=f["op"],
                space=f.get("space", USER_SPACE),
                key=f.get("key", b""),
                id=f["value"] if "size" in f else "",
                size=f.get("size", 0),
                type=f.get("type", ""),
                enc=f.get("enc", ""),
                n=f.get("n", 0),
                prev=f.get("prev", 0),
                skip=f.get("skip", 0),
                line=r.data[start : r.at],
                fields=f,
            )
    raise r.error("an op")


def parse_op(line: bytes) -> Op:
    return c.parse(_op, line)


def _check_ops(ops: Sequence[Op]) -> None:
    keys = [op.stored_key for op in ops if op.key]
    require(len(set(keys)) == len(keys), "format", "a transaction names a key twice")
    conditions = sum(op.kind == "if" for op in ops)
    require(all(op.kind == "if" for op in ops[:conditions]), "format", "a transaction has a condition after a write")


def _record(shapes: Grammar) -> Shape[Fields]:
    return c.members({**_FRAME, **shapes})


def _is_feature(name: str) -> bool:
    found = re.fullmatch("[a-z][a-z0-9-]{0,31}/(0|[1-9][0-9]{0,15})", name)
    return found is not None and int(found[1]) <= c.MAX_INTEGER


_FRAME: Grammar = {
    "v": c.integer,
    "kind": c.matching("[a-z][a-z0-9-]{0,31}"),
    "seq": c.integer,
    "time": c.time,
}
_FRAME_ONLY = c.members(_FRAME, closed=False)
_VAULT_ID = c.matching("[0-9a-f]{32}")
_SIGNATURE = c.members(
    {
        "key": c.where(c.matching(r".+\+[0-9a-f]{8}"), lambda label: is_origin(label[:-9]), "the name of a key"),
        "sig": c.where(lambda r: decode64(c.string(r)), lambda data: 1 <= len(data) <= 8192, "a signature"),
    }
)
_GENESIS = _record(
    {
        "vault": _VAULT_ID,
        "name": _NAME,
        "origin": c.where(c.string, is_origin, "an origin"),
        "store": _VAULT_ID,
        "region?": c.sized(1, 63),
        "hashes": c.members(dict.fromkeys(["leaf", "node", "artifact", "state"], c.matching("sha256"))),
        "features": c.ascending(c.where(c.string, _is_feature, "a feature")),
        "index": c.positive,
        "shards": c.between(0, 12),
        "block": c.positive,
        "file": c.members(dict.fromkeys(["records", "bytes"], c.positive)),
        "run": c.members(dict.fromkeys(["records", "ops", "bytes"], c.positive)),
        "oplines": c.positive,
        "value": c.positive,
        "chunk": c.positive,
        "class": _CLASS,
        "sealed": c.matching("none"),
        "authority": c.value_id,
        "policy": c.value_id,
    }
)
_TX = _record(
    {
        "actor": c.sized(0, 256),
        "id": c.sized(0, 256),
        "class?": _CLASS,
        "req": c.value_id,
        "sig?": _SIGNATURE,
        "ops?": c.array(_op),
        "wide?": c.members({"lines": c.value_id, "size": c.positive, "count": c.between(1, MAX_OPS), "root": c.root}),
    }
)
_COMMIT = _record(
    {"epoch": c.integer, "height": c.integer, "prev?": c.root, "lines": c.value_id, "root": c.root, "state": c.root}
)
_DOCUMENT = _record({"number": c.positive, "doc": c.value_id, "sigs": c.ascending(_SIGNATURE, lambda s: s["key"])})
_KINDS = {
    "genesis": c.where(_GENESIS, lambda f: f["chunk"] >= f["value"], "a chunk size of at least the value limit"),
    "tx": c.where(_TX, lambda f: ("ops" in f) != ("wide" in f), "either ops or wide"),
    "commit": c.where(_COMMIT, lambda f: ("prev" in f) == (f["height"] > 0), "prev exactly if the height is not 0"),
    "block": _record({"number?": c.integer, "id": c.value_id, "size": c.integer, "count": c.integer, "class": _NAME}),
    "segment": _record({"level": c.integer, "number": c.integer, "format": c.integer, "root": c.root}),
    "snapshot": _record({"number": c.integer, "position": c.integer, "manifest": c.value_id}),
    "authority": _DOCUMENT,
    "policy": _DOCUMENT,
    "witness": _DOCUMENT,
}
_CONTROL = re.compile(rb"[\x00-\x1f]")
_LINKS = re.compile(rb',"prev":\d+,"skip":\d+,"n":\d+}\Z')


def parse_frame(line: bytes) -> Record:
    """Read only the members that records of all kinds and versions share."""
    plain = len(line) <= MAX_LINE and not _CONTROL.search(line) and utf8(line) is not None
    require(plain, "format", f"a record must be plain UTF-8 text of at most {MAX_LINE} bytes")
    r = Reader(line)
    fields = _FRAME_ONLY(r)
    r.expect(line.endswith(b"}") and (r.at == len(line) - 1 or r.sees(b",")), "the rest of a record")
    return Record(fields["kind"], fields["seq"], line, fields)


def parse_record(line: bytes, kind: str | None = None) -> Record:
    """Read a record. If a kind is given, the record must be version 1 of that kind."""
    frame = parse_frame(line)
    if kind:
        require(frame.kind == kind, "format", f"record {frame.seq} is of kind {frame.kind}, expected {kind}")
        require(frame.known, "version", f"record {frame.seq} has the unknown version {frame.fields['v']}")
    if not frame.known:
        return frame
    fields = c.parse(_KINDS[frame.kind], line)
    require((frame.seq == 0) == (frame.kind == "genesis"), "format", "exactly record 0 must be of kind genesis")
    ops = fields.get("ops", [])
    _check_ops(ops)
    require(all(op.prev < frame.seq for op in ops), "format", f"an op of record {frame.seq} follows a later record")
    return Record(frame.kind, frame.seq, line, fields)


_parse_remembered = lru_cache(maxsize=4)(parse_record)


def parse_commit(line: bytes) -> Record:
    """Read a commit. Proofs have the same one until the next write, so it is read once, and each gets a copy."""
    commit = _parse_remembered(line, "commit")
    return Record(commit.kind, commit.seq, line, dict(commit.fields))


@contextmanager
def blaming_log() -> Iterator[None]:
    """Report malformed text as damage. Use it only for text that is proven to be in the log."""
    try:
        yield
    except ProofError as error:
        if error.code == "format":
            error.code = "damaged"
        raise


def parse_proven(seq: int, line: bytes) -> Record:
    """Read a line that is proven to be the log's leaf number `seq`."""
    with blaming_log():
        record = parse_record(line)
    require(record.seq == seq, "damaged", f"record {seq} claims to be record {record.seq}")
    return record


def ops_of(record: Record, op_lines: bytes = b"") -> list[Op]:
    """Return the ops of a proven record. A wide transaction has them in `op_lines`."""
    wide = record.fields.get("wide")
    if not wide:
        require(not op_lines, "format", f"record {record.seq} is not wide, but has op lines")
        return list(record.fields.get("ops", []))
    mismatch = f"record {record.seq} does not match its op lines"
    require(id_of(op_lines) == wide["lines"], "proof", mismatch)
    *lines, unfinished = op_lines.split(b"\n")
    require(not unfinished and (len(op_lines), len(lines)) == (wide["size"], wide["count"]), "damaged", mismatch)
    tree = Tree()
    for line in lines:
        tree.append(line)
    require(tree.root() == wide["root"], "damaged", mismatch)
    with blaming_log():
        ops = [parse_op(line) for line in lines]
        _check_ops(ops)
    return ops


def request_id(tx: Record, requests: Sequence[bytes]) -> str:
    """Return the digest of a request with these lines, and with the actor, id and class of a transaction."""
    head = {name: tx.fields.get(name) for name in ("actor", "id", "class")}
    return id_of(join_lines([b"graven/req/v1", c.encode({**head, "count": len(requests)}).encode(), *requests]))


def check_request(tx: Record, ops: Iterable[Op]) -> None:
    digest = request_id(tx, [_LINKS.sub(b"}", op.line) for op in ops])
    require(digest == tx.fields["req"], "damaged", f"the ops of record {tx.seq} do not match its request")
