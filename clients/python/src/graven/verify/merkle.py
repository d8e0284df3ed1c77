"""The Merkle tree of the log, as in RFC 6962 (docs/format.md, sections 6, 10.5 and 10.6)."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from ..errors import ProofError
from .reader import encode64, require, sha256

EMPTY_ROOT = sha256(b"")


def leaf_hash(line: bytes) -> bytes:
    return sha256(b"\x00" + line)


def _node_hash(left: bytes, right: bytes) -> bytes:
    return sha256(b"\x01" + left + right)


def _middle(start: int, end: int) -> int:
    return start + (1 << ((end - start - 1).bit_length() - 1))


class Tree:
    """A growing tree. It keeps only its edge: the roots of its largest complete subtrees, from the left."""

    def __init__(self, size: int = 0, edge: Iterable[bytes] = ()) -> None:
        self.size = size
        self._edge = list(edge)
        fits = bin(size).count("1") == len(self._edge)
        require(fits, "format", f"{len(self._edge)} hashes are not the edge of a tree of {size} records")

    def append(self, line: bytes) -> None:
        node, below = leaf_hash(line), self.size
        while below & 1:
            node, below = _node_hash(self._edge.pop(), node), below >> 1
        self._edge.append(node)
        self.size += 1

    def root(self) -> bytes:
        if not self._edge:
            return EMPTY_ROOT
        node = self._edge[-1]
        for left in reversed(self._edge[:-1]):
            node = _node_hash(left, node)
        return node


@dataclass(frozen=True)
class Path:
    """The hashes of a proof, with the size and the root of the tree that they must lead to."""

    size: int
    root: bytes
    hashes: tuple[bytes, ...]

    def prove_lines(self, lines: Sequence[tuple[int, bytes]]) -> list[bytes]:
        """Prove that each line is the leaf at its index. Return the edge of the tree before the first pair's line."""
        leaves: dict[int, bytes] = {}
        for index, line in lines:
            require(index < self.size, "proof", f"record {index} is not in a tree of {self.size} records")
            require(leaves.setdefault(index, line) == line, "proof", f"the proof has two lines for record {index}")
        indexes, first = sorted(leaves), lines[0][0]
        hashes = _Hashes(self)
        edge: list[bytes] = []

        def subtree(start: int, end: int, low: int, high: int) -> bytes:
            """The subtree has the leaves indexes[low:high], and at least one."""
            if end - start == 1:
                return leaf_hash(leaves[start])
            middle = _middle(start, end)
            split = bisect_left(indexes, middle)
            left = subtree(start, middle, low, split) if low < split else None
            right = subtree(middle, end, split, high) if split < high else hashes.take()
            left = left or hashes.take()
            if middle <= first < end:
                edge.append(left)
            return _node_hash(left, right)

        hashes.finish(subtree(0, self.size, 0, len(indexes)))
        return edge[::-1]

    def prove_prefix(self, size: int, root: bytes) -> None:
        """Prove that the tree had this root when it had this size."""
        require(1 <= size <= self.size, "proof", f"the old size {size} is not between 1 and {self.size}")
        hashes = _Hashes(self)

        def old_and_new(start: int, end: int) -> tuple[bytes, bytes]:
            if end == size:
                node = hashes.take() if start else root
                return node, node
            middle = _middle(start, end)
            if size <= middle:
                old, new = old_and_new(start, middle)
                return old, _node_hash(new, hashes.take())
            old, new = old_and_new(middle, end)
            left = hashes.take()
            return _node_hash(left, old), _node_hash(left, new)

        old_root, new_root = old_and_new(0, self.size)
        hashes.finish(new_root)
        require(old_root == root, "proof", f"the hashes lead to another root at size {size}")


class _Hashes:
    """Hands out the hashes of a path, each of which must be used exactly once."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._used = 0

    def take(self) -> bytes:
        if self._used == len(self._path.hashes):
            raise ProofError("the proof has too few hashes", "proof")
        self._used += 1
        return self._path.hashes[self._used - 1]

    def finish(self, root: bytes) -> None:
        path = self._path
        require(self._used == len(path.hashes), "proof", f"the proof has {len(path.hashes)} hashes, not {self._used}")
        if root != path.root:
            raise ProofError(f"the hashes lead to {encode64(root)}, expected {encode64(path.root)}", "proof")
