"""Searches a stream: checks each batch that may have a match, filters it here, and orders the matches."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from datetime import datetime
from itertools import chain, groupby, islice
from typing import Any, NamedTuple

from ..errors import GravenError
from ..session import Session
from ..verify.reader import to_bytes
from .batches import Batch, Dated, Line
from .clocks import to_datetime
from .cursor import Cursor
from .keys import KeyRange, batch_range, stream_prefix
from .query import Query
from .source import Listed, Source
from .spans import OPEN, Dates, Span, merged
from .terms import values_of
from .verdict import Extent, Tally, verdict

# The matches that are sorted at once may have so many bytes. An hour with more is read in several passes.
_SORT_BYTES, _MATCH_BYTES = 32 << 20, 400


@dataclass(frozen=True)
class Match:
    """An event that a search has found. `seq` is the record that wrote it.

    `time` is its likeliest time, and `span` has all that it may have. If it is `possible`, the search has dates, and
    the event may also have happened outside them. The other flags are only set in batches that store no times.
    """

    line: bytes
    time: datetime
    seq: int
    untimed: bool = False
    unsure: bool = False
    zoneless: bool = False
    continued: bool = False
    possible: bool = False
    _span: Span = field(default=(), repr=False)

    @property
    def span(self) -> list[tuple[datetime | None, datetime | None]]:
        """The times that the event may have, as pairs of a start and an excluded end. None leaves a side open."""

        def bound(nanos: int) -> datetime | None:
            return None if abs(nanos) == OPEN else to_datetime(nanos)

        return [(bound(start), bound(end)) for start, end in merged(dates.rounded(1000) for dates in self._span)]

    def json(self) -> Any:
        """Parse the line. It raises ValueError for an event of text."""
        return json.loads(self.line.decode(errors="replace"))

    def values(self, name: str) -> list[str]:
        """Return the values of a field as a condition sees them."""
        return [value.decode(errors="replace") for value in values_of(Line(self.line), name.encode())]


@dataclass(frozen=True)
class SearchResult:
    """What a search has verified, up to the record `position`.

    `verdict` says in sentences what it proves, and what it does not. If it was `limited`, more events may match, and
    `tally` counts only what was read. `next_cursor` is the `cursor` of the next page. It is None unless the search was
    `newest_first` and `limited`.
    """

    tally: Tally
    position: int
    limited: bool
    verdict: tuple[str, ...] = field(repr=False)
    next_cursor: str | None = None


class _Found(NamedTuple):
    """A match, whose first three members give its order."""

    nanos: int
    key: bytes
    number: int
    line: bytes
    seq: int
    dated: Dated
    possible: bool

    @property
    def cursor(self) -> Cursor:
        return Cursor(self.nanos, self.key, self.number + 1)


class EventSearch:
    """An iterator over the matches of a search. They are complete only once it has ended without an exception."""

    def __init__(
        self, session: Session, query: Query, newest_first: bool, limit: int | None, cursor: str | None = None
    ) -> None:
        if cursor is not None and not newest_first:
            raise ValueError("invalid cursor: it requires newest_first")
        self._after = None if cursor is None else Cursor.parse(cursor, query.stream)
        self._query, self._newest_first, self._limit = query, newest_first, limit
        self._source = Source(session, query)
        self._result: SearchResult | None = None
        self._failure: BaseException | None = None
        self._matches = self._run()

    def __iter__(self) -> EventSearch:
        return self

    def __next__(self) -> Match:
        if self._failure:  # a generator that has failed looks like one that has ended
            raise self._failure
        try:
            return next(self._matches)
        except StopIteration:
            raise
        except BaseException as error:
            self._failure = error
            raise

    def result(self) -> SearchResult:
        """Run the search to its end, skipping the matches that you have not taken, and return what it proves."""
        for _ in self:
            pass
        assert self._result
        return self._result

    def _run(self) -> Iterator[Match]:
        q, tally, ranges = self._query, Tally(), self._source.ranges()
        if self._newest_first:
            found = self._newest(ranges, tally)
        else:
            found = self._scan(chain.from_iterable(map(self._source.batches, ranges)), tally)
        delivered, possible, next_cursor = 0, 0, None
        for one in islice(found, self._limit):
            delivered, possible = delivered + 1, possible + one.possible
            if delivered == self._limit and self._newest_first:
                next_cursor = one.cursor.spell()
            d = one.dated
            flags = d.untimed, d.unsure, d.zoneless, d.continued, one.possible
            yield Match(one.line, to_datetime(d.nanos), one.seq, *flags, d.span)
        tally.matches, tally.possible, limited = delivered, possible, delivered == self._limit
        if not limited:
            q.check_met(tally)
        position, extent = self._source.position, Extent(self._newest_first, self._after is not None, limited)
        says = verdict(tally, position, extent, q.unknown_fields())
        self._result = SearchResult(tally, position, limited, tuple(says), next_cursor)

    def _scan(self, batches: Iterable[Listed], tally: Tally) -> Iterator[_Found]:
        for listed in batches:
            key, kind, value = listed.version.key, to_bytes(listed.version.type), self._source.value(listed)
            if value is None:
                Batch.parse(key, kind)
                tally.erased += 1
                continue
            for number, line, dated, possible in self._query.scan(key, kind, value, tally):
                one = _Found(dated.nanos, key, number, line, listed.version.seq, dated, possible)
                if not self._after or one.cursor < self._after:
                    yield one

    def _newest(self, ranges: list[KeyRange], tally: Tally) -> Iterator[_Found]:
        """Read whole hours backwards, because the events of an hour can be in any of its batches."""
        stream = self._query.stream
        if self._after:
            end = batch_range(stream, Dates(end=self._after.nanos + 1)).end
            ranges = [KeyRange(keys.start, min(keys.end, end)) for keys in ranges if keys.start < end]
        backwards = chain.from_iterable(self._source.batches(keys, True) for keys in reversed(ranges))
        length = len(stream_prefix(stream)) + len("2027-03-01T14")
        for hour, batches in groupby(backwards, lambda listed: listed.version.key[:length]):
            erased = tally.erased
            kept, dropped = self._newest_of(self._scan(batches, tally))
            yield from kept
            while dropped:
                last, again = kept[-1], Tally()
                found = self._scan(self._source.batches(KeyRange(hour + b"/", hour + b"0"), True), again)
                kept, dropped = self._newest_of(one for one in found if one < last)
                if again.erased != tally.erased - erased:
                    raise GravenError("a batch was erased during the search; search again")
                yield from kept

    def _newest_of(self, found: Iterable[_Found]) -> tuple[list[_Found], bool]:
        """Return the newest matches that fit in memory, in order, and whether there are older ones."""
        kept: list[_Found] = []
        floor, size = None, 0
        for one in found:
            if floor and one < floor:
                continue
            kept.append(one)
            size += len(one.line) + _MATCH_BYTES
            if size > _SORT_BYTES or self._limit and len(kept) > 2 * self._limit:
                kept.sort(reverse=True)
                del kept[max(len(kept) // 2, 1) :]
                floor, size = kept[-1], sum(len(one.line) + _MATCH_BYTES for one in kept)
        kept.sort(reverse=True)
        return kept, floor is not None
