"""Proofs that a group of records leads from one state to the next (docs/format.md, section 10.11)."""

from __future__ import annotations

from bisect import bisect_left

from ..errors import ProofCode, ProofError
from . import canonical as c
from . import statetree
from .merkle import Tree, leaf_hash
from .prooffile import ProofFile, Unfolder
from .reader import Reader, decode64, id_of, join_lines, require, show
from .records import Op, Record, blaming_log, check_request, ops_of, parse_record
from .results import Result, TransitionResult
from .statetree import Branch, Interval, Leaf, Node, State

_SIZE = c.members({"size": c.integer})
_LEAF, _BRANCH = 1, 2
_MAX_LIVE = 1 << 50


def _read_node(r: Reader, keys: list[bytes], interval: Interval, depth: int) -> Node:
    """Read the part of a tree that the searches for these sorted keys visit."""
    if not keys:
        return statetree.read_closed(r)
    statetree.check_depth(depth)
    tag = r.fixed(1)
    r.expect(tag in (_LEAF, _BRANCH), "a node of a tree")
    word = statetree.read_word(r, keys[0])
    if tag == _LEAF:
        interval.check(word)
        op_hash, seq, n = r.take(32), r.varint(), r.varint()
        return Leaf(word, op_hash, seq, n, seq if n == 1 else r.varint(), r.fixed(1))
    (low, high), middle = interval.divide(word), bisect_left(keys, word)
    left = _read_node(r, keys[:middle], low, depth + 1)
    return statetree.join(left, word, _read_node(r, keys[middle:], high, depth + 1))


def _read_state(body: Reader, written: list[bytes]) -> State:
    r = Reader(decode64(body.line(b"tree")) if written else b"")
    state = State(body.lines(b"space"))
    body.end()
    for space in sorted({key[0] for key in written}):
        keys = sorted(key for key in written if key[0] == space)
        state.add(space, None if r.skip(b"\x00") else _read_node(r, keys, statetree.whole_space(space), 0))
    r.end()
    require(all(tree.live < _MAX_LIVE for tree in state.trees.values()), "proof", "a space has too many keys")
    return state


def _opened(node: Node) -> Branch:
    if not isinstance(node, Branch):
        raise ProofError("the proof does not open a node that the group changes", "proof")
    return node


def _rotate_right(node: Branch) -> Branch:
    pivot = _opened(node.left)
    return Branch(pivot.left, pivot.route, Branch(pivot.right, node.route, node.right))


def _rotate_left(node: Branch) -> Branch:
    pivot = _opened(node.right)
    return Branch(Branch(node.left, node.route, pivot.left), pivot.route, pivot.right)


def _balanced(left: Node, route: bytes, right: Node) -> Branch:
    if left.height > right.height + 1:
        tall = _opened(left)
        return _rotate_right(Branch(_rotate_left(tall) if tall.right.height > tall.left.height else tall, route, right))
    if right.height > left.height + 1:
        tall = _opened(right)
        return _rotate_left(Branch(left, route, _rotate_right(tall) if tall.left.height > tall.right.height else tall))
    return Branch(left, route, right)


def _apply(node: Node | None, op: Op, seq: int, code: ProofCode) -> Node:
    """Return the tree with the op's version in it. If the op contradicts the tree, the error has this code."""
    if node is not None and not isinstance(node, Leaf):
        branch = _opened(node)
        if op.stored_key < branch.route:
            return _balanced(_apply(branch.left, op, seq, code), branch.route, branch.right)
        return _balanced(branch.left, branch.route, _apply(branch.right, op, seq, code))
    n, prev, created = (node.n, node.seq, node.created) if node and node.key == op.stored_key else (0, 0, seq)
    require((op.n, op.prev) == (n + 1, prev), code, f"record {seq} does not follow version {n} of {show(op.key)}")
    leaf = statetree.leaf_of_op(op, seq, created, code)
    if node is None or node.key == leaf.key:
        return leaf
    left, right = (leaf, node) if leaf.key < node.key else (node, leaf)
    return Branch(left, statetree.separator(left.key, right.key), right)


def _check_order(records: list[tuple[Record, list[Op]]], tree: Tree) -> None:
    time = ""
    for record, ops in records:
        seq = tree.size
        in_place = record.seq == seq and (seq == 0) == (record.kind == "genesis")
        require(in_place, "damaged", f"record {seq} is out of order")
        require(record.fields["time"] >= time, "damaged", f"record {seq} is older than the record before it")
        if record.kind == "commit":
            require(record.fields["root"] == tree.root(), "damaged", f"commit {seq} has the wrong root")
        if "req" in record.fields:
            check_request(record, ops)
        time = record.fields["time"]
        tree.append(record.line)


def _check_commit(before: Record | None, group: list[Record]) -> None:
    seq, commit = group[-1].seq, group[-1].fields
    if before:
        linked = commit["height"] == before.fields["height"] + 1 and commit["prev"] == leaf_hash(before.line)
        follows = linked and commit["epoch"] - before.fields["epoch"] in (0, 1)
    else:
        follows = commit["height"] == commit["epoch"] == 0
    require(follows, "damaged", f"commit {seq} does not follow the commit before it")
    lines = id_of(join_lines(record.line for record in group[:-1]))
    require(commit["lines"] == lines, "damaged", f"commit {seq} does not match its group")


def _read_records(proof: ProofFile, size: int) -> list[tuple[Record, list[Op]]]:
    """Read and prove the commit before the group, if there is one, and the group."""
    r, unfolder = proof.body, Unfolder()
    shown = [(r.line(b"before"), b"")] if size else []
    first = size - len(shown)
    while r.sees(b"record ") or first + len(shown) == size:
        shown.append((r.line(b"record"), join_lines(map(unfolder.unfold, r.lines(b"op")))))
    edge = proof.path.prove_lines([(seq, line) for seq, (line, _) in enumerate(shown, first)])
    records = []
    for seq, (line, op_lines) in enumerate(shown, first):
        with blaming_log():
            record = parse_record(line)
        boundary = seq < size or seq == first + len(shown) - 1
        require((record.kind == "commit") == boundary, "proof", f"at record {seq} the file is not one complete group")
        require(record.known or not boundary, "version", f"commit {seq} has an unknown version")
        records.append((record, ops_of(record, op_lines)))
    _check_order(records, Tree(first, edge))
    return records


def verify_transition(proof: ProofFile) -> Result:
    size = c.parse(_SIZE, proof.subject)["size"]
    records = _read_records(proof, size)
    before = records.pop(0)[0] if size else None
    group = [record for record, _ in records]
    _check_commit(before, group)
    writes = [(op, record.seq) for record, ops in records for op in ops if op.n]
    state = _read_state(proof.body, [op.stored_key for op, _ in writes])
    start = before.fields["state"] if before else State().root()
    require(state.root() == start, "proof", "the proof is not of the state before the group")
    # A record of an unknown kind may change the state, so a difference is then no evidence against the log.
    code: ProofCode = "damaged" if all(record.known for record in group) else "version"
    for op, seq in writes:
        state.trees[op.space] = _apply(state.trees.get(op.space), op, seq, code)
    commit = group[-1]
    require(state.root() == commit.fields["state"], code, f"the group does not give the state of commit {commit.seq}")
    return TransitionResult(*proof.head(f"transition:{size}"), commit, size, len(group), len(writes), start)
