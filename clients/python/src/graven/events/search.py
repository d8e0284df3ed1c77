"""Searches a stream: proves the list of the batches of some hours, checks each batch, and filters it here."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from datetime import datetime
from itertools import groupby, islice
from typing import Any, NamedTuple

from ..download import Download
from ..errors import ErasedError, GravenError, MisfiledError, NoEventsError
from ..messages import Message
from ..session import Session
from ..verify import CountResult, ListResult, Version, subjects
from ..verify.canonical import MAX_KEY
from ..verify.reader import show, to_bytes
from ..verify.statetree import after_prefix
from .batches import MAX_BATCH, Batch, Dated, Line, hour_prefix
from .clocks import SECOND, to_datetime
from .cursor import Cursor
from .query import Elsewhere, Query, Tally
from .terms import values_of

_FIRST_PAGE, _MAX_PAGE = 64, 1000  # keys
# The matches that are sorted at once may have so many bytes. An hour with more is read in several passes.
_SORT_BYTES, _MATCH_BYTES = 32 << 20, 400


@dataclass(frozen=True)
class Match:
    """An event that a search has found. `seq` is the record that wrote it.

    If it is `untimed`, its `time` is that of its arrival. If it is `unsure` or `zoneless`, its `time` is a guess.
    """

    line: bytes
    time: datetime
    seq: int
    untimed: bool = False
    unsure: bool = False
    zoneless: bool = False
    continued: bool = False

    def json(self) -> Any:
        """Parse the line. It raises ValueError for an event of text."""
        return json.loads(self.line.decode(errors="replace"))

    def values(self, name: str) -> list[str]:
        """Return the values of a field as a condition sees them."""
        return [value.decode(errors="replace") for value in values_of(Line(self.line), name.encode())]


@dataclass(frozen=True)
class SearchResult:
    """What a search has verified, up to the record `position`.

    `verdict` says in sentences what it proves, what it could not see, and what it does not prove. If it was `limited`,
    more events may match, and `tally` counts only what was read. `elsewhere` is None unless the search has dates and
    the server gave its own count of other hours. `next_cursor` is the `cursor` of the next page. It is None unless the
    search was `newest_first` and `limited`.
    """

    tally: Tally
    position: int
    limited: bool
    elsewhere: Elsewhere | None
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

    @property
    def cursor(self) -> Cursor:
        return Cursor(self.nanos, self.key, self.number + 1)


class _Listed(NamedTuple):
    version: Version
    value: bytes | None  # None if the page had no room for it


def _spell(nanos: int) -> str:
    return f"{to_datetime(nanos).isoformat()[:19]}.{nanos % SECOND:09}Z"


class EventSearch:
    """An iterator over the matches of a search. They are complete only once it has ended without an exception."""

    def __init__(
        self, session: Session, query: Query, newest_first: bool, limit: int | None, cursor: str | None = None
    ) -> None:
        if cursor is not None and not newest_first:
            raise ValueError("invalid cursor: it requires newest_first")
        self._after = None if cursor is None else Cursor.parse(cursor, query.stream)
        self._session, self._query, self._newest_first, self._limit = session, query, newest_first, limit
        counted = session.prove(subjects.count(query.prefix), CountResult).result
        if not counted.count:
            error = NoEventsError(f"the stream {query.stream!r} does not exist, or has no events")
            error.proof = counted.file
            raise error
        self._position = counted.commit.seq
        self._shredded: set[str] = set()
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
        q, tally, delivered = self._query, Tally(), 0
        found = self._newest(tally) if self._newest_first else self._scan(self._list(q.start, q.end), tally)
        next_cursor = None
        for one in islice(found, self._limit):
            delivered += 1
            if delivered == self._limit and self._newest_first:
                next_cursor = one.cursor.spell()
            d = one.dated
            yield Match(one.line, to_datetime(d.nanos), one.seq, d.untimed, d.unsure, d.zoneless, d.continued)
        tally.matches, limited = delivered, delivered == self._limit
        if not limited:
            q.check_met(tally)
        elsewhere = self._elsewhere() if q.dated else None
        verdict = q.verdict(tally, self._position, elsewhere, limited, self._newest_first)
        if self._after:
            verdict[0] = (
                f"This page has the {'next' if limited else 'last'} {delivered} of the matches up to record "
                f"{self._position}, by the hours under which events are filed, and follows its cursor without a gap. "
                "Each batch has the hash that the log names."
            )
        self._result = SearchResult(tally, self._position, limited, elsewhere, tuple(verdict), next_cursor)

    def _list(self, start: bytes, end: bytes, reverse: bool = False) -> Iterator[_Listed]:
        limit = _FIRST_PAGE
        while True:
            subject = subjects.listing(
                self._query.prefix, start=start, end=end, limit=limit, reverse=reverse, at=self._position
            )
            page = self._session.prove(subject, ListResult, values=True)
            entries = page.result.entries
            if len(page.result.leaves) != len(entries) or any(version.n != 1 for version in entries):
                raise MisfiledError(f"a batch of the stream {self._query.stream!r} was replaced or deleted")
            for version in entries:
                plaintext = page.value_of(version.op)
                yield _Listed(version, plaintext.data if plaintext else None)
            if not page.result.more:
                return
            last, limit = entries[-1].key, min(2 * limit, _MAX_PAGE)
            if reverse:
                end = last
            else:
                start = last + b"\x00" if len(last) < MAX_KEY else after_prefix(last)

    def _download(self, version: Version) -> bytes | None:
        """Return None for a batch that is erased."""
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

    def _scan(self, batches: Iterable[_Listed], tally: Tally) -> Iterator[_Found]:
        for version, listed in batches:
            key, kind = version.key, to_bytes(version.type)
            value = self._download(version) if listed is None else listed
            if value is None:
                Batch.parse(key, kind)
                tally.erased += 1
                continue
            for number, line, dated in self._query.scan(key, kind, value, tally):
                one = _Found(dated.nanos, key, number, line, version.seq, dated)
                if not self._after or one.cursor < self._after:
                    yield one

    def _newest(self, tally: Tally) -> Iterator[_Found]:
        """Read whole hours backwards, because the events of an hour can be in any of its batches."""
        q, end = self._query, self._query.end
        if self._after:
            of_cursor = hour_prefix(q.stream, self._after.nanos) + b"0"
            end = min(end or of_cursor, of_cursor)
            if end <= q.start:
                return
        length = len(q.prefix) + len("2027-03-01T14")
        for hour, batches in groupby(self._list(q.start, end, True), lambda listed: listed.version.key[:length]):
            erased = tally.erased
            kept, dropped = self._newest_of(self._scan(batches, tally))
            yield from kept
            while dropped:
                last, again = kept[-1], Tally()
                found = self._scan(self._list(hour + b"/", hour + b"0", True), again)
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

    def _elsewhere(self) -> Elsewhere | None:
        q, transport = self._query, self._session.transport
        bounds = {name: _spell(nanos) for name, nanos in (("from", q.since), ("before", q.before)) if nanos is not None}
        headers = {"Graven-Census": json.dumps({"stream": q.stream, **bounds})}  # not what is searched for
        try:
            census = Message.parse(transport.fetch("GET", f"/events/{transport.vault}", 1 << 20, headers=headers))
            counts = census.message("elsewhere")
            return Elsewhere(*map(counts.number, Elsewhere._fields)) if census.has("elsewhere") else None
        except GravenError:  # the result is verified all the same, and its verdict says NOT COUNTED
            return None
