"""Finds what has changed under a prefix, from proofs of lists and counts alone (docs/internals/protocols.md)."""

from __future__ import annotations

import re
import time
from collections.abc import Generator, Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

from .entries import Entry
from .errors import AccessError, GravenError, NotFoundError, VerificationError
from .history import history_items
from .listing import Item
from .session import Session
from .verify import Checkpoint, ConsistencyResult, CountResult, ListResult, Op, Version, subjects
from .verify.canonical import MAX_KEY
from .verify.reader import sha256, show
from .verify.records import USER_SPACE
from .verify.statetree import after_prefix

MAX_WAIT = 20  # seconds for which a server may keep a request until something changes
_IDLE_PAUSE = 1  # the least time between two rounds that find nothing, because a server may answer without waiting
_LISTED_HEIGHT = 8  # of the largest subtree that is listed whole, which has at most 256 keys
_SPARE_HASHES = 1 << 16  # of replaced subtrees
_FIRST_VERSIONS = 4
_POSITION = re.compile(r"([0-9]{1,15})\.((?:[0-9a-f]{2})*)\.([0-9]{1,15})\.([1-9][0-9]{0,14})\.[0-9a-f]{32}")


@dataclass(frozen=True, repr=False)
class Change(Entry):
    """A new version of a key, which may be a deletion. `position` resumes the watch after it.

    `every_version` says that the watch delivers every version. Otherwise it delivers each changed key's newest one.
    """

    position: str = field(compare=False)
    every_version: bool = field(compare=False)


class Place(NamedTuple):
    """Where a change or an event is in the order of a watch. The line of an event counts from 1."""

    seq: int
    key: bytes = b""
    line: int = 0


class Watch:
    """The state of one watch. `done` is the place up to which everything was delivered."""

    def __init__(self, session: Session, prefix: bytes, after: str | None, wait: float, of_events: bool) -> None:
        self._session, self._prefix, self._after, self._wait, self._of_events = session, prefix, after, wait, of_events
        self.done, self._size, self._every_version = Place(0), 0, False
        self._known: set[bytes] = set()  # subtrees without a change after `done`
        if after is not None:
            found = _POSITION.fullmatch(after)
            if not found or (found[3] != "0") != of_events:
                raise ValueError(f"{after!r:.40} is not a position of such a watch")
            self.done, self._size = Place(int(found[1]), prefix + bytes.fromhex(found[2]), int(found[3])), int(found[4])

    def spell(self, place: Place, size: int, root: bytes) -> str:
        text = f"{place.seq}.{place.key[len(self._prefix) :].hex()}.{place.line}.{size}."
        return text + sha256(root + text.encode() + self._prefix)[:16].hex()

    def changes(self) -> Generator[Change, None, None]:
        for head, items in self.rounds():
            for version, proof, _ in items:
                position = self.spell(Place(version.seq, version.key), head.size, head.root)
                yield Change(version.seq, version.op, proof, self._session, None, position, self._every_version)

    def rounds(self) -> Iterator[tuple[Checkpoint, list[Item]]]:
        """Yield the new versions up to a checkpoint, in order, whenever the prefix may have changed."""
        subject = subjects.count(self._prefix, start=b"" if self._prefix else b"\0\0")  # a count of all has no tree
        count = self._session.prove(subject, CountResult).result
        if self._after:
            self._check_position(count.checkpoint)
        self._every_version = not self._of_events and self._has_history()
        earliest, most_known = 0.0, 0
        while True:
            if len(self._known) > most_known:
                self._known.clear()
            from_scratch = not self._known
            items = sorted(self._descend(count, b"", b""), key=lambda item: (item.version.seq, item.version.key))
            if from_scratch:
                most_known = 2 * len(self._known) + _SPARE_HASHES
            if items:
                yield count.checkpoint, items
            else:
                time.sleep(max(0, earliest - time.monotonic()))
            self.done, earliest = Place(count.commit.seq), time.monotonic() + _IDLE_PAUSE
            count = self._await_change(subject)

    def _await_change(self, subject: str) -> CountResult:
        headers = {"Graven-Wait": f"{self.done.seq} {int(self._wait * 1000)}", "Graven-Feed": str(self.done.seq)}
        try:
            return self._session.ask("Prove", {"subject": subject}, subject, CountResult, headers=headers)[0]
        except VerificationError:
            raise
        except GravenError:  # an earlier outage in the same wait may have used up the patience
            pass
        return self._session.prove(subject, CountResult).result

    def _check_position(self, head: Checkpoint) -> None:
        if self._size > head.size:
            raise ValueError(
                f"the position is of a log with {self._size} records, but this one has {head.size}; "
                "it is of another vault, or the vault has lost records"
            )
        root = self._session.prove(f"size:{self._size}", ConsistencyResult).result.root
        if self.spell(self.done, self._size, root) != self._after:
            raise ValueError(
                "the position is of another prefix, stream or vault, or of records that the vault has lost"
            )

    def _has_history(self) -> bool:
        """Ask for the history of any key, because that right is always for the whole vault."""
        try:
            history_items(self._session, b"any", None, 1)
        except NotFoundError:
            pass
        except AccessError as error:
            if error.code != "permission_denied":
                raise
            return False
        return True

    def _is_new(self, seq: int, key: bytes) -> bool:
        """Report whether a version, or the rest of its batch of events, is still to be delivered."""
        return (seq, key) > self.done[:2] or self._of_events and (seq, key) == self.done[:2]

    def _descend(self, count: CountResult, start: bytes, end: bytes) -> Iterator[Item]:
        """Examine those parts of a count that are in a range, and are not known. An empty end is none."""
        at, adjacent = count.commit.seq, -1
        small: list[list[bytes]] = []
        for i, (low, high, digest, height) in enumerate(count.parts):
            if digest in self._known or not low.startswith(self._prefix) or low < start or end and low >= end:
                continue
            self._known.add(digest)
            if height > _LISTED_HEIGHT:  # a count without its least key opens it
                second = low + b"\0" if len(low) < MAX_KEY else after_prefix(low)
                divided = self._session.prove(subjects.count(self._prefix, start=second, end=high, at=at), CountResult)
                yield from self._descend(divided.result, low, high)
            elif i == adjacent:
                small[-1][1], adjacent = high, i + 1
            else:
                small.append([low, high])
                adjacent = i + 1
        for low, high in small:
            yield from self._list(subjects.listing(self._prefix, start=low, end=high, at=at))

    def _list(self, subject: str) -> Iterator[Item]:
        listed = self._session.prove(subject, ListResult).result
        for leaf in listed.leaves:
            key = leaf.key[1:]
            if not self._is_new(leaf.seq, key):
                continue
            newest = Version(leaf.seq, leaf.op or Op("delete", USER_SPACE, key, "", 0, "", "", leaf.n, 0, 0, b"", {}))
            yield Item(newest, listed.file, None)
            if self._every_version and (not leaf.op or self._is_new(leaf.op.prev, key)):
                yield from self._earlier(newest)

    def _earlier(self, oldest: Version) -> Iterator[Item]:
        """Yield the new versions that precede one."""
        limit = _FIRST_VERSIONS
        while oldest.n > 1:
            items = history_items(self._session, oldest.key, oldest.seq - 1, limit)
            if items[0].version.n != oldest.n - 1:
                raise VerificationError(f"the history of {show(oldest.key)} lacks version {oldest.n - 1}")
            for item in items:
                oldest = item.version
                if not self._is_new(oldest.seq, oldest.key):
                    return
                yield item
            limit *= 4
