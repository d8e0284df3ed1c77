"""The authenticated map from keys to their newest versions (docs/format.md, section 9).

Each key space is an AVL tree. A proof opens some nodes, and gives only the hash, the number of live keys and the
height of the others. The keys here are stored keys, which begin with the byte of their space.
"""

from __future__ import annotations

import hashlib
import re
import struct
from collections.abc import Iterable
from typing import NamedTuple

from ..errors import ProofCode, ProofError
from .canonical import MAX_KEY
from .merkle import leaf_hash
from .reader import Reader, common_prefix, decimal, decode64, decode_hash, encode64, join_lines, require, sha256, show
from .records import Op, Record, jump

_MAX_HEIGHT = 91
_AFTER_ALL_KEYS = b"\xff" * (MAX_KEY + 3)
_SPACE = re.compile(rb"([0-9a-f]{2}) (\S+) (\d+) (\d+)")
_VARINT = rb"([\0-\x7f]|[\x80-\xff]{1,9}[\x01-\x7f])"
_STEP = re.compile(b"(.{32})%s(.)%s%s" % (_VARINT, _VARINT, _VARINT), re.DOTALL)
_BRANCH = struct.Struct(">B32sQB32sQBH")  # the hash, live keys and height of both children, and the route's length


class Interval(NamedTuple):
    """The keys from `low` up to, but not including, `high`."""

    low: bytes
    high: bytes

    def has(self, key: bytes) -> bool:
        return self.low <= key < self.high

    def check(self, key: bytes) -> None:
        if len(key) > MAX_KEY + 1 or not self.has(key):
            raise ProofError(f"the key {show(key)} is out of order", "proof")

    def divide(self, route: bytes) -> tuple[Interval, Interval]:
        Interval(self.low + b"\x00", self.high).check(route)
        return Interval(self.low, route), Interval(route, self.high)


class Part(NamedTuple):
    """A closed subtree or an open leaf, with all keys in [low, high). They lack their space; an empty bound is none."""

    low: bytes
    high: bytes
    hash: bytes
    height: int


def after_prefix(prefix: bytes) -> bytes:
    """Return the least bound above all keys with this prefix."""
    stem = prefix.rstrip(b"\xff")
    return stem[:-1] + bytes([stem[-1] + 1]) if stem else _AFTER_ALL_KEYS


def whole_space(space: int) -> Interval:
    return Interval(bytes([space, 0]), after_prefix(bytes([space])))


def separator(left: bytes, right: bytes) -> bytes:
    return right[: common_prefix(left, right) + 1]


def _with_length(key: bytes) -> bytes:
    return len(key).to_bytes(2, "big") + key


class Node:
    """A closed node, unless it is a Leaf or a Branch. `first` and `last` are its outermost keys, if they are shown."""

    first = last = b""

    def __init__(self, digest: bytes, live: int, height: int) -> None:
        self._hash = digest
        self.live = live
        self.height = height

    def hash(self) -> bytes:
        return self._hash


class Leaf(Node):
    """The newest version of a key. `op` is set if the proof shows the op's line."""

    op: Op | None = None

    def __init__(self, key: bytes, op_hash: bytes, seq: int, n: int, created: int, live: int) -> None:
        possible = created >= 1 and n >= 1 and (n == 1) == (seq == created) and seq - created >= n - 1 and live <= 1
        if not possible:
            raise ProofError(f"the leaf of {show(key)} contradicts itself", "proof")
        numbers = b"".join(number.to_bytes(8, "big") for number in (seq, n, created))
        super().__init__(sha256(b"\x10" + _with_length(key) + op_hash + numbers + bytes([live])), live, 0)
        self.key = self.first = self.last = key
        self.seq, self.n, self.created = seq, n, created


class Branch(Node):
    """Keys below `route` are on the left. The hash is computed late, because a transition discards most branches."""

    def __init__(self, left: Node, route: bytes, right: Node) -> None:
        super().__init__(b"", left.live + right.live, 1 + max(left.height, right.height))
        self.left, self.route, self.right = left, route, right
        self.first, self.last = left.first, right.last

    def hash(self) -> bytes:
        if not self._hash:
            a, b, route = self.left, self.right, self.route
            head = _BRANCH.pack(0x11, a.hash(), a.live, a.height, b.hash(), b.live, b.height, len(route))
            self._hash = sha256(head + route)
        return self._hash


def check_depth(depth: int) -> None:
    require(depth <= _MAX_HEIGHT, "proof", "a state tree is higher than any can be")


def _possible(node: Node) -> Node:
    check_depth(node.height)
    require(node.live <= 1 << node.height and node.live < 1 << 64, "proof", "a node has more keys than fit its height")
    return node


def join(left: Node, route: bytes, right: Node) -> Node:
    """Build a branch that a proof shows, and refuse one that no honest tree has."""
    require(abs(left.height - right.height) <= 1, "proof", "a branch of the state tree is not balanced")
    if left.last and route[:-1] > left.last or right.first and not right.first.startswith(route):
        raise ProofError(f"the routing key {show(route)} is not the shortest between its neighbours", "proof")
    return _possible(Branch(left, route, right))


def read_closed(r: Reader) -> Node:
    return _possible(Node(r.take(32), r.varint(64), r.fixed(1)))


def read_word(r: Reader, base: bytes) -> bytes:
    """Read a key from which the start that it shares with `base` was left out."""
    shared = r.varint()
    word = base[:shared] + r.take(r.varint())
    r.expect(common_prefix(word, base) == shared, "the longest common prefix")
    return word


def climb(path: Reader, leaf: Leaf, key: bytes) -> Node:
    """Follow the search for a key from the top, and return the closed tree that it leads to from the leaf.

    This is read_closed, read_word, Interval.divide and join for each step, but without their objects, which are
    the largest cost in verifying a get. A generated test compares the two.
    """
    low, high = whole_space(key[0])
    steps: list[tuple[bytes, int, int, bytes]] = []
    data, at = path.data, path.at
    while at < len(data):
        if not (step := _STEP.match(data, at)):
            raise path.error("the steps of a path")
        sibling, a, (levels,), b, c = step.groups()
        keys = a[0] if a[0] < 0x80 else _varint(a)
        shared, size = (b[0], c[0]) if b[0] | c[0] < 0x80 else (_varint(b), _varint(c))
        at = step.end() + size
        rest = data[at - size : at]
        if keys >> 64 or at > len(data) or shared > len(key) or rest and rest[:1] == key[shared : shared + 1]:
            raise path.error("the steps of a path")
        route = key[:shared] + rest
        if keys > 1 << levels or len(steps) == _MAX_HEIGHT or len(route) > MAX_KEY + 1 or not low < route < high:
            raise ProofError(f"the step at the routing key {show(route)} is impossible", "proof")
        steps.append((sibling, keys, levels, route))
        low, high = (low, route) if key < route else (route, high)
    Interval(low, high).check(leaf.key)
    digest, live, height, first, last = leaf.hash(), leaf.live, 0, leaf.key, leaf.key
    for sibling, keys, levels, route in reversed(steps):
        if key < route:
            head = _BRANCH.pack(0x11, digest, live, height, sibling, keys, levels, len(route))
            shortest, last = not last or route[:-1] <= last, b""
        else:
            head = _BRANCH.pack(0x11, sibling, keys, levels, digest, live, height, len(route))
            shortest, first = not first or first.startswith(route), b""
        live += keys
        if not (shortest and -1 <= height - levels <= 1) or live >> 64:
            raise ProofError(f"the branch at the routing key {show(route)} is impossible", "proof")
        digest, height = hashlib.sha256(head + route).digest(), 1 + (height if height > levels else levels)
        if height > _MAX_HEIGHT:
            break
    return _possible(Node(digest, live, height))


def _varint(spelled: bytes) -> int:
    return spelled[0] if len(spelled) == 1 else spelled[0] & 0x7F | _varint(spelled[1:]) << 7


def read_leaf(text: bytes) -> Leaf:
    r = Reader(decode64(text))
    r.expect(r.skip(b"\x10"), "a leaf")
    leaf = Leaf(r.take(r.fixed(2)), r.take(32), r.fixed(8), r.fixed(8), r.fixed(8), r.fixed(1))
    r.end()
    return leaf


def check_links(op: Op, seq: int, created: int, code: ProofCode = "proof") -> None:
    """Each version has a record of its own, so its links must leave room for the versions between (section 10.2)."""

    def fits(version: int, record: int) -> bool:
        first = (record == created) == (version == 1)
        return not version or first and record - created >= version - 1 and seq - record >= op.n - version

    j = jump(op.n)
    linked = fits(op.n - 1, op.prev) and fits(j, op.skip) and op.prev - op.skip >= op.n - 1 - j
    require(linked, code, f"version {op.n} in record {seq} has an impossible prev or skip")


def leaf_of_op(op: Op, seq: int, created: int, code: ProofCode = "proof") -> Leaf:
    require(op.n, "format", f"an op of kind {op.kind} writes no version")
    check_links(op, seq, created, code)
    leaf = Leaf(op.stored_key, leaf_hash(op.line), seq, op.n, created, int(op.kind == "put"))
    leaf.op = op
    return leaf


class State:
    """The trees of all key spaces that have keys."""

    def __init__(self, lines: Iterable[bytes] = ()) -> None:
        """Read the lines `space`, which give the trees that a proof does not open."""
        self.trees: dict[int, Node] = {}
        previous = b""
        for line in lines:
            found = _SPACE.fullmatch(line)
            if not found or found[1] <= previous:
                raise ProofError(f"{show(line)} is not the next line of a space")
            previous = found[1]
            tree = Node(decode_hash(found[2]), decimal(found[3], 64), decimal(found[4]))
            self.trees[int(previous, 16)] = _possible(tree)

    def add(self, space: int, tree: Node | None) -> None:
        """Add the tree that a proof opens. None says that the space is empty."""
        require(space not in self.trees, "proof", f"space {space:02x} must not have a line of its own")
        if tree:
            self.trees[space] = tree

    def root(self) -> bytes:
        lines = [f"{space:02x} {encode64(t.hash())} {t.live} {t.height}".encode() for space, t in self.trees.items()]
        return sha256(join_lines([b"graven/state/v1", *sorted(lines)]))

    def check(self, commit: Record, leaves: Iterable[Leaf]) -> None:
        require(self.root() == commit.fields["state"], "proof", f"the proof is not of the state of commit {commit.seq}")
        older = all(leaf.seq < commit.seq for leaf in leaves)
        require(older, "proof", f"a version is not older than its commit {commit.seq}")
