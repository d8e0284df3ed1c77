"""Applies a query to batches (§54.4)."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from ..errors import MisfiledError, UndecidedError
from ..verify.reader import show
from .batches import Batch, Dated, Line, check_stream
from .spans import OPEN, Dates, covers, touches
from .terms import FAILS, HOLDS, UNDECIDED, Condition, Text
from .verdict import Tally

_MAX_TERM = 1024


class Selected(NamedTuple):
    """An event of a batch that a query selects."""

    number: int  # of its line, from 0
    line: bytes
    dated: Dated
    possible: bool  # a part of its span is outside the dates


def _terms(terms: str | Iterable[str]) -> list[bytes]:
    encoded = []
    for term in [terms] if isinstance(terms, str) else terms:
        if not isinstance(term, str):
            raise TypeError(f"a search term must be a str, not {type(term).__name__}")
        if not 0 < len(term.encode()) <= _MAX_TERM:
            raise ValueError(f"the search term {term!r:.80} must have 1 to {_MAX_TERM} bytes")
        encoded.append(term.encode())
    return encoded


def _groups(every: str | Iterable[str], alternatives: Iterable[Iterable[str]]) -> list[list[bytes]]:
    groups = [[term] for term in _terms(every)]
    for group in alternatives:
        if isinstance(group, str):  # each would have to hold, which is the opposite of what the caller means
            raise TypeError('alternatives are a list of groups, as in [["user=ann", "user=bob"]]')
        groups.append(_terms(group))
    if not all(groups):
        raise ValueError("a group of alternatives is empty")
    return groups


class Query:
    """The conditions of one search. `since` and `before` are in nanoseconds since 1970, or None."""

    def __init__(
        self,
        stream: str,
        since: int | None = None,
        before: int | None = None,
        where: str | Iterable[str] = (),
        text: str | Iterable[str] = (),
        any_where: Iterable[Iterable[str]] = (),
        any_text: Iterable[Iterable[str]] = (),
    ) -> None:
        if since is not None and before is not None and since >= before:
            raise ValueError("the search ends before it begins")
        self.stream, self.dated = check_stream(stream), since is not None or before is not None
        self.dates = Dates(-OPEN if since is None else since, OPEN if before is None else before)
        conditions = [list(map(Condition, group)) for group in _groups(where, any_where)]
        self._unmet = [condition for group in conditions for condition in group]  # no event has had their field
        self._expressions = [condition for condition in self._unmet if condition.like_expression]
        self._groups: list[Sequence[Text]] = [*conditions, *(list(map(Text, g)) for g in _groups(text, any_text))]
        self._sieves = [
            re.compile(b"|".join([rb"\\", *(re.escape(term.value) for term in group)])).search
            for group in self._groups
            if all(term.written.isascii() and not term.negated for term in group)
        ]  # a line fails such a group unless it has one of the values, or an escape

    def _may_match(self, text: bytes) -> bool:
        return all(passes(text) for passes in self._sieves)

    def _matches(self, line: Line, dated: Dated) -> bool:
        if self._unmet:
            self._unmet = [condition for condition in self._unmet if not condition.values(line)]
        if not self._may_match(line.text):
            return False
        if self.dated and not touches(dated.span, self.dates):
            return False
        doubt = None
        for group in self._groups:
            outcomes = [term.judge(line) for term in group]
            if max(outcomes) == FAILS:
                return False
            if max(outcomes) == UNDECIDED:
                doubt = doubt or group[outcomes.index(UNDECIDED)]
        if doubt:
            raise UndecidedError(
                f"a line may match {show(doubt.written)}, but is not UTF-8, or has the value outside the fields of "
                "JSON and logfmt; search for a part of the value in ASCII as a text"
            )
        self._expressions = [condition for condition in self._expressions if condition.judge(line) != HOLDS]
        return True

    def check_met(self, tally: Tally) -> None:
        """After the last batch, fail if a condition looks like an expression, and has held for no match."""
        if self._expressions and tally.events:
            raise UndecidedError(
                f"no match has exactly {show(self._expressions[0].written)}, and a condition has no wildcards, lists "
                "or operators; give each condition or alternative by itself, or search for a text"
            )

    def needs(self, key: bytes, kind: bytes) -> bool:
        """Report whether a search must read a batch, by its key."""
        return not self.dated or touches(Batch.parse(key, kind).span, self.dates)

    def scan(self, key: bytes, kind: bytes, value: bytes, tally: Tally) -> Iterator[Selected]:
        """Check that a batch is filed correctly, add its events to a tally, and yield the matches.

        A search without dates reads all batches anyway, so it checks the times only of events that may match.
        """
        batch = Batch.parse(key, kind)
        tally.batches += 1
        try:
            for number, event in enumerate(batch.events(value, None if self.dated else self._may_match)):
                if not event:
                    tally.erased += 1
                    continue
                line, dated = event
                tally.events += 1
                if self._matches(line, dated):
                    possible = self.dated and not covers([self.dates], dated.span)
                    tally.matches += 1
                    tally.possible += possible
                    yield Selected(number, line.text, dated, possible)
        except MisfiledError as error:
            raise MisfiledError(f"the batch {show(key)} is misfiled: {error}") from None

    def unknown_fields(self) -> list[bytes]:
        """Return the fields of the conditions that no scanned event had. They may be misspelt."""
        return sorted({condition.field for condition in self._unmet})
