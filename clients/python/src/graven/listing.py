"""Complete lists of keys, as of one moment."""

from __future__ import annotations

import heapq
from collections.abc import Iterator
from dataclasses import dataclass, replace
from itertools import chain, islice
from typing import TYPE_CHECKING, NamedTuple

from .session import Plaintext, Proven, Session
from .verify import KeyResult, ListResult, Op, Version, subjects
from .verify.canonical import MAX_KEY
from .verify.records import USER_SPACE
from .verify.statetree import after_prefix

if TYPE_CHECKING:
    from .verify.subjects import Moment

_MAX_PAGE = 1000


class Item(NamedTuple):
    """A version, the proof file that shows it, and its value if the answer had room for it."""

    version: Version
    proof: bytes
    value: Plaintext | None


@dataclass(frozen=True)
class Query:
    prefix: bytes = b""
    start: bytes = b""
    end: bytes = b""
    limit: int | None = None
    reverse: bool = False
    at: Moment = None
    values: bool = False
    space: int = USER_SPACE

    def covers(self, op: Op) -> bool:
        in_range = self.start <= op.key and (not self.end or op.key < self.end)
        return op.space == self.space and op.key.startswith(self.prefix) and in_range


def _page(session: Session, q: Query) -> Proven[ListResult]:
    limit = min(q.limit or _MAX_PAGE, _MAX_PAGE)
    subject = subjects.listing(
        q.prefix, start=q.start, end=q.end, limit=limit, reverse=q.reverse, at=q.at, space=q.space
    )
    return session.prove(subject, ListResult, values=q.values)


def _later_pages(session: Session, q: Query, page: ListResult) -> Iterator[Proven[ListResult]]:
    if not page.at:
        q = replace(q, at=page.commit.seq)
    while page.more:
        last = page.entries[-1].key
        following = last + b"\x00" if len(last) < MAX_KEY else after_prefix(last)
        if not q.reverse and len(following) > MAX_KEY:  # no key can be greater
            return
        proven = _page(session, replace(q, end=last) if q.reverse else replace(q, start=following))
        yield proven
        page = proven.result


def _written_since_commit(session: Session, q: Query, page: ListResult) -> set[bytes]:
    records = map(session.record, range(page.commit.seq + 1, page.at + 1))
    return {op.key for record in records for op in session.ops(record) if op.n and q.covers(op)}


def _look_up(session: Session, q: Query, keys: set[bytes], at: int) -> Iterator[Item]:
    for key in sorted(keys, reverse=q.reverse):
        proven = session.prove(subjects.past(key, at, space=q.space), KeyResult, values=q.values)
        version = proven.result.version
        if version and not version.deleted:
            yield Item(version, proven.result.file, proven.value_of(version.op))


def list_items(session: Session, q: Query) -> Iterator[Item]:
    """Prove the first page now, and the others when the iterator reaches them.

    A page is proven as of a commit. If the moment is between two commits, the keys that were written since the first
    of them are proven one by one.
    """
    if q.limit == 0:
        return iter(())
    first = _page(session, q)
    changed = _written_since_commit(session, q, first.result)
    unchanged = (
        Item(version, page.result.file, page.value_of(version.op))
        for page in chain([first], _later_pages(session, q, first.result))
        for version in page.result.entries
        if version.key not in changed
    )
    looked_up = _look_up(session, q, changed, first.result.at)
    return islice(heapq.merge(unchanged, looked_up, key=lambda item: item.version.key, reverse=q.reverse), q.limit)
