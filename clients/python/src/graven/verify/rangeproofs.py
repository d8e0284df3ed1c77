"""Proofs of lists and counts (docs/format.md, section 10.3)."""

from __future__ import annotations

from ..errors import ProofError
from . import canonical as c
from . import statetree
from .merkle import leaf_hash
from .prooffile import MOMENT, ProofFile, Unfolder
from .reader import Reader, decode64, require, show
from .records import USER_SPACE, Op, Record, parse_op, parse_record
from .results import CountResult, ListResult, Result, Version
from .statetree import Branch, Interval, Leaf, Node, Part, State

_BOUNDS: c.Grammar = {"space?": c.space, "prefix?": c.key, "from?": c.key, "to?": c.key}
_COUNT = c.members({**_BOUNDS, **MOMENT})
LIST_SUBJECT = c.members({**_BOUNDS, "limit?": c.positive, "reverse?": c.true, "compact?": c.true, **MOMENT})

_LEAF, _BOTH_OPEN, _LEFT_CLOSED, _RIGHT_CLOSED, _BOTH_CLOSED = range(5)


def _read_items(r: Reader) -> list[Op | Leaf]:
    items: list[Op | Leaf] = []
    unfolder = Unfolder()
    while True:
        if r.skip(b"op "):
            items.append(parse_op(unfolder.unfold(r.until())))
        elif r.skip(b"leaf "):
            items.append(statetree.read_leaf(r.until()))
        else:
            return items


def _covered(subject: c.Fields, ops: list[Op]) -> Interval:
    """Return the keys that the proof speaks for. A list that reaches its limit ends with its last key."""
    space, prefix = bytes([subject.get("space", USER_SPACE)]), subject.get("prefix", b"")
    high = statetree.after_prefix(space + prefix)
    if "to" in subject:
        high = min(high, space + subject["to"])
    asked = Interval(space + max(prefix, subject.get("from", b"")), high)
    for op in ops:
        asked.check(op.stored_key)
    if "limit" not in subject or len(ops) < subject["limit"]:
        return asked
    require(len(ops) == subject["limit"], "proof", f"the list has {len(ops)} keys, which is more than its limit")
    if "reverse" in subject:
        return Interval(ops[0].stored_key, high)
    return Interval(asked.low, ops[-1].stored_key + b"\x00")


def _read_tree(text: bytes, items: list[Op | Leaf], base: bytes) -> Node:
    r, unused = Reader(decode64(text)), iter(items)

    def read_leaf() -> Leaf:
        item = next(unused, None)
        if item is None:
            raise r.error("a line for each leaf")
        if isinstance(item, Leaf):
            return item
        seq = r.varint()
        return statetree.leaf_of_op(item, seq, seq if item.n == 1 else r.varint())

    def read_node(depth: int) -> Node:
        statetree.check_depth(depth)
        tag = r.fixed(1)
        r.expect(tag <= _BOTH_CLOSED, "a node of a tree")
        if tag == _LEAF:
            return read_leaf()
        left = statetree.read_closed(r) if tag in (_LEFT_CLOSED, _BOTH_CLOSED) else read_node(depth + 1)
        right = statetree.read_closed(r) if tag in (_RIGHT_CLOSED, _BOTH_CLOSED) else read_node(depth + 1)
        adjacent = left.last and right.first
        route = statetree.separator(left.last, right.first) if adjacent else statetree.read_word(r, base)
        return statetree.join(left, route, right)

    tree = read_node(0)
    r.end()
    r.expect(next(unused, None) is None, "a leaf for each line")
    return tree


class _Survey:
    """Checks that exactly those nodes are open that must be, and collects the open leaves."""

    def __init__(self, covered: Interval, counting: bool, compact: bool) -> None:
        self._covered, self._counting, self._compact = covered, counting, compact
        self.leaves: list[Leaf] = []
        self.parts: list[Part] = []

    def count(self, node: Node, interval: Interval) -> int:
        """Return how many live keys of the node are covered."""
        covered = self._covered
        inside = covered.low <= interval.low and interval.high <= covered.high
        outside = max(interval.low, covered.low) >= min(interval.high, covered.high)
        must_close = outside or inside and (self._counting or self._compact and not node.live)
        if isinstance(node, (Leaf, Branch)) == must_close:
            raise ProofError(f"the tree at {show(interval.low)} must be {'closed' if must_close else 'open'}", "proof")
        if isinstance(node, Branch):
            left, right = interval.divide(node.route)
            return self.count(node.left, left) + self.count(node.right, right)
        if self._counting:
            self.parts.append(Part((node.first or interval.low)[1:], interval.high[1:], node.hash(), node.height))
        if not isinstance(node, Leaf):
            return node.live if inside else 0
        interval.check(node.key)
        live = node.live if covered.has(node.key) else 0
        if (node.op is not None) != (live > 0 and not self._counting):
            raise ProofError(f"the key {show(node.key)} is wrongly listed or left out", "proof")
        self.leaves.append(node)
        return live


def _prove_position(proof: ProofFile, subject: c.Fields, commit: Record) -> int:
    """Prove that the commit is the last one at the subject's moment, and return that position."""
    if "at" not in subject and "time" not in subject:
        proof.prove_commit(commit, [])
        return 0
    following = parse_record(proof.body.line(b"next"), "commit")
    at, records = proof.read_moment(subject)
    between = commit.seq <= at < following.seq
    require(between, "proof", f"position {at} is not between the commits {commit.seq} and {following.seq}")
    link = following.fields["height"] - 1, following.fields.get("prev")
    linked = link == (commit.fields["height"], leaf_hash(commit.line))
    require(linked, "proof", f"commit {following.seq} does not follow commit {commit.seq}")
    proof.prove_commit(following, [commit, *records], newest=False)
    return at


def verify_range(proof: ProofFile) -> Result:
    r, counting = proof.body, proof.kind == "count"
    subject = c.parse(_COUNT if counting else LIST_SUBJECT, proof.subject)
    space = subject.get("space", USER_SPACE)
    items = _read_items(r)
    covered = _covered(subject, [item for item in items if isinstance(item, Op)])
    opened = _read_tree(r.line(b"tree"), items, covered.low) if items or r.sees(b"tree ") else None
    state = State(r.lines(b"space"))
    if opened:
        state.add(space, opened)
    survey = _Survey(covered, counting, "compact" in subject)
    count = survey.count(state.trees[space], statetree.whole_space(space)) if space in state.trees else 0
    commit = parse_record(r.line(b"commit"), "commit")
    state.check(commit, survey.leaves)
    at = _prove_position(proof, subject, commit)
    if counting:
        return CountResult(*proof.head(), commit, at, count, survey.parts)
    entries = [Version(leaf.seq, leaf.op) for leaf in survey.leaves if leaf.op]
    if "reverse" in subject:
        entries.reverse()
    leaves = [leaf for leaf in survey.leaves if covered.has(leaf.key)]
    return ListResult(*proof.head(), commit, at, entries, len(entries) == subject.get("limit"), leaves)
