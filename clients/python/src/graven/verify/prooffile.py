"""The parts that all proof files share (docs/format.md, section 10)."""

from __future__ import annotations

from dataclasses import dataclass
from functools import lru_cache

from . import canonical as c
from .checkpoint import Checkpoint
from .merkle import Path, Tree
from .reader import Reader, common_prefix, decimal, require
from .records import Record, parse_frame

MAX_FILE = 64 << 20

MOMENT: c.Grammar = {
    "at?": c.positive,
    "time?": c.where(c.time, lambda time: time > "0001-01-01T00:00:00.000000000Z", "a later time"),
}


@dataclass(frozen=True)
class ProofFile:
    """A proof whose checkpoint is verified, and whose claim is not. `body` has the lines between subject and sum."""

    data: bytes
    kind: str
    subject: bytes
    body: Reader
    checkpoint: Checkpoint
    path: Path

    def head(self, subject: str | None = None) -> tuple[str, str, Checkpoint, bytes]:
        """Return the fields that every Result begins with. The subject must have been parsed."""
        return self.kind, subject or f"{self.kind}:{self.subject.decode()}", self.checkpoint, self.data

    def read_moment(self, subject: c.Fields) -> tuple[int, list[Record]]:
        """Return the position that a subject names, or 0 for now, and the records that show it (section 10.8)."""
        if "time" not in subject:
            return subject.get("at", 0), []
        require("at" not in subject, "format", "the subject has both a position and a time")
        time = subject["time"]
        then, after = parse_frame(self.body.line(b"then")), parse_frame(self.body.line(b"after"))
        require(1 <= then.seq == after.seq - 1, "proof", f"record {after.seq} does not follow record {then.seq}")
        newest = then.fields["time"] <= time < after.fields["time"]
        require(newest, "proof", f"record {then.seq} was not the newest at {time}")
        return then.seq, [then, after]

    def prove_commit(self, commit: Record, others: list[Record], newest: bool = True) -> None:
        """Prove a commit and other records. With `newest`, the log must end with the commit."""
        last = commit.seq == self.path.size - 1
        require(last or not newest, "proof", f"commit {commit.seq} is not the last of {self.path.size} records")
        prove = _prove_leaves if others else _prove_remembered
        prove(self.path, commit.fields["root"] if last else None, commit.leaf, *[record.leaf for record in others])


def _prove_leaves(path: Path, root_before: bytes | None, *leaves: tuple[int, bytes]) -> None:
    seq, edge = leaves[0][0], path.prove_lines(leaves)
    require(not root_before or root_before == Tree(seq, edge).root(), "damaged", f"commit {seq} has the wrong root")


_prove_remembered = lru_cache(maxsize=4)(_prove_leaves)  # proofs have the same commit until the next write


class Unfolder:
    """Restores op lines from which the start and the end that they share with the line before were left out."""

    def __init__(self) -> None:
        self._last = b""
        self._total = 0

    def unfold(self, short: bytes) -> bytes:
        r, last = Reader(short), self._last
        head, tail = decimal(r.until(b" ")), decimal(r.until(b" "))
        require(head + tail <= len(last), "format", "an op line shares more bytes than the line before it has")
        line = last[:head] + r.rest() + last[len(last) - tail :]

        def inside_character(i: int) -> bool:
            return i < len(line) and line[i] & 0xC0 == 0x80

        start = min(common_prefix(last, line), 255)
        while start and inside_character(start):
            start -= 1
        end = min(common_prefix(last[start:][::-1], line[start:][::-1]), 255)
        while end and inside_character(len(line) - end):
            end -= 1
        require((head, tail) == (start, end), "format", f"an op line shares {head} {tail} bytes, not {start} {end}")
        self._last, self._total = line, self._total + len(line)
        require(self._total <= MAX_FILE, "format", "the op lines have more than 64 MiB")
        return line
