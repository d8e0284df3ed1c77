"""Finds the batches that a query needs, with proofs that none is hidden (§54.4 and §54.9)."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import groupby
from typing import NamedTuple

from ..download import Download
from ..errors import AccessError, ErasedError, MisfiledError, NoEventsError
from ..session import Proven, Session
from ..verify import CountResult, KeyResult, ListResult, Version, subjects
from ..verify.canonical import MAX_KEY
from ..verify.reader import show, to_bytes
from ..verify.statetree import after_prefix
from .batches import MAX_BATCH
from .clocks import HOUR
from .keys import KeyRange, batch_range, stream_prefix
from .pointers import Pointer, all_pointers, has_pointers, pointer_ranges
from .query import Query
from .spans import hour_at, merged, touches

_FIRST_PAGE, _MAX_PAGE = 64, 1000  # keys


class Listed(NamedTuple):
    version: Version
    value: bytes | None  # None if the page had no room for it


class Source:
    """The batches of a query's stream, as of the record `position`. Without one, that is the newest."""

    def __init__(self, session: Session, query: Query, position: int = 0) -> None:
        self._session, self._query, self._prefix = session, query, stream_prefix(query.stream)
        self._shredded: set[str] = set()
        self.position = position or self._newest()

    def _newest(self) -> int:
        counted = self._count(batch_range(self._query.stream), None)
        if not counted.count:
            error = NoEventsError(f"the stream {self._query.stream!r} does not exist, or has no events")
            error.proof = counted.file
            raise error
        return counted.commit.seq

    def _count(self, keys: KeyRange, at: int | None) -> CountResult:
        subject = subjects.count(self._prefix, start=keys.start, end=keys.end, at=at)
        return self._session.prove(subject, CountResult).result

    def ranges(self) -> list[KeyRange]:
        """Return the ranges of keys that have every batch which the query needs, in order."""
        q = self._query
        if not q.dated or not self._has_pointers():
            return [batch_range(q.stream)]
        hours = {q.dates.rounded(HOUR)}
        if self._count(all_pointers(q.stream), self.position).count:
            for keys in pointer_ranges(q.stream, q.dates):
                for page in self._pages(keys, _MAX_PAGE):
                    pointers = (Pointer.parse(entry.key, to_bytes(entry.type)) for entry in page.result.entries)
                    hours.update(hour_at(pointer.hour) for pointer in pointers if touches(pointer.span, q.dates))
        return [batch_range(q.stream, dates) for dates in merged(hours)]

    def _has_pointers(self) -> bool:
        """A refusal, as by a server of 0.5.0, hides nothing, because the search then lists all keys."""
        try:
            declared = self._session.prove(subjects.key(self._prefix[:-1], space=0), KeyResult).result.version
        except AccessError as error:
            if error.code != "permission_denied":
                raise
            return False
        return declared is not None and has_pointers(to_bytes(declared.type))

    def batches(self, keys: KeyRange, reverse: bool = False) -> Iterator[Listed]:
        """Yield the batches of a range that the query needs. It requests no values of other batches."""
        q = self._query
        own = batch_range(q.stream, q.dates)
        all_needed = own.start <= keys.start and keys.end <= own.end
        for page in self._pages(keys, _FIRST_PAGE, reverse, all_needed):
            for needed, group in groupby(page.result.entries, lambda entry: q.needs(entry.key, to_bytes(entry.type))):
                if not needed:
                    continue
                run = list(group)
                first = min(entry.key for entry in run)
                values = page if all_needed else self._page(KeyRange(first, keys.end), len(run), False, True)
                for version in run:
                    plaintext = values.value_of(version.op)
                    yield Listed(version, plaintext.data if plaintext else None)

    def with_values(self, batches: list[Version]) -> Iterator[Listed]:
        """Yield batches in their order. Those that are neighbours get their values from one request."""
        for start in range(0, len(batches), _FIRST_PAGE):
            run = batches[start : start + _FIRST_PAGE]
            page = self._page(KeyRange(min(batch.key for batch in run), b""), len(run), False, True)
            for batch in run:
                plaintext = page.value_of(batch.op)
                yield Listed(batch, plaintext.data if plaintext else None)

    def _page(self, keys: KeyRange, limit: int, reverse: bool, values: bool) -> Proven[ListResult]:
        start, end = keys
        subject = subjects.listing(self._prefix, start=start, end=end, limit=limit, reverse=reverse, at=self.position)
        page = self._session.prove(subject, ListResult, values=values)
        entries = page.result.entries
        if len(page.result.leaves) != len(entries) or any(version.n != 1 for version in entries):
            raise MisfiledError(f"a batch of the stream {self._query.stream!r} was replaced or deleted")
        return page

    def _pages(
        self, keys: KeyRange, limit: int, reverse: bool = False, values: bool = False
    ) -> Iterator[Proven[ListResult]]:
        while True:
            page = self._page(keys, limit, reverse, values)
            yield page
            if not page.result.more:
                return
            last, limit = page.result.entries[-1].key, min(2 * limit, _MAX_PAGE)
            if reverse:
                keys = keys._replace(end=last)
            else:
                keys = keys._replace(start=last + b"\x00" if len(last) < MAX_KEY else after_prefix(last))

    def value(self, listed: Listed) -> bytes | None:
        """Return None for a batch that is erased."""
        version = listed.version
        if listed.value is not None:
            return listed.value
        if version.size > MAX_BATCH:
            raise MisfiledError(f"the batch {show(version.key)} cannot have {version.size} bytes")
        if version.op.enc in self._shredded:
            return None
        try:
            return b"".join(Download(self._session, version).parts())
        except ErasedError as error:
            if error.data_key and version.op.enc:
                self._shredded.add(version.op.enc)
            return None
