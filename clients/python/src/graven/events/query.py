"""Applies a query to batches (§54.4), and says what the search proves."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from ..errors import MisfiledError, UndecidedError
from ..verify import canonical
from ..verify.reader import show
from .batches import Batch, Dated, Line, check_stream, hour_prefix
from .terms import FAILS, HOLDS, UNDECIDED, Condition, Text

_MAX_TERM = 1024

_ERASED = "ERASED batches of these hours, which may have had matches: {}. The log records each erasure."
_NOT_PROVEN = (
    "NOT PROVEN: that every event was sent, that its content and its time are true, that it was filed under its hour "
    "on arrival, or that no event of these hours arrives later."
)
_DOUBTS = {
    "untimed": "Events without a time of their own, which count at the time of their arrival: {}.",
    "unsure": "Events whose year or date was guessed: {}.",
    "zoneless": "Events whose time has no known zone and was read as UTC, or occurs twice in its zone: {}.",
    "continued": "Continuation lines, which take the time of an earlier line and are matched by themselves: {}.",
}
_ELSEWHERE = {
    "untimed": "NOT SEEN: events without a time of their own, which arrived in other hours and may belong to these: "
    "{}.",
    "unsure": "NOT SEEN: events with a guessed year or date, which are filed under other hours and may belong to "
    "these: {}.",
    "zoneless": "NOT SEEN: events without a known zone, which are filed under nearby hours and may belong to these: "
    "{}.",
    "unexamined": "NOT COUNTED: batches of other hours that were not examined for missing or guessed times: {}.",
}
_UNCOUNTED = (
    "NOT COUNTED: events that are filed under other hours because their time was not read. A search without dates "
    "counts them."
)
_OWN_COUNT = (
    "The count of other hours is the vault's own, and may include erased events. A search without dates reads and "
    "verifies all hours."
)


@dataclass
class Tally:
    """What a search has read. `erased` counts batches."""

    matches: int = 0
    events: int = 0
    batches: int = 0
    erased: int = 0
    untimed: int = 0
    unsure: int = 0
    zoneless: int = 0
    continued: int = 0


class Elsewhere(NamedTuple):
    """The vault's own count of events that are filed under other hours, and may belong to those of a query."""

    untimed: int = 0
    unsure: int = 0
    zoneless: int = 0
    unexamined: int = 0  # batches that may have more


def _counts(sentences: dict[str, str], counts: object) -> list[str]:
    return [text.format(getattr(counts, name)) for name, text in sentences.items() if getattr(counts, name)]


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
        self.stream, self.since, self.before = check_stream(stream), since, before
        self.dated = since is not None or before is not None
        self.prefix = f"events/{stream}/".encode()
        self.start = b"" if since is None else hour_prefix(stream, since) + b"/"
        self.end = b"" if before is None else hour_prefix(stream, before - 1) + b"0"
        conditions = [list(map(Condition, group)) for group in _groups(where, any_where)]
        self._unmet = [condition for group in conditions for condition in group]  # no event has had their field
        self._expressions = [condition for condition in self._unmet if condition.like_expression]
        self._groups: list[Sequence[Text]] = [*conditions, *(list(map(Text, g)) for g in _groups(text, any_text))]

    def _matches(self, line: Line, nanos: int) -> bool:
        self._unmet = [condition for condition in self._unmet if not condition.values(line)]
        if self.since is not None and nanos < self.since or self.before is not None and nanos >= self.before:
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

    def scan(self, key: bytes, kind: bytes, value: bytes, tally: Tally) -> Iterator[tuple[int, bytes, Dated]]:
        """Check that a batch is filed correctly, count its events, and yield the matches with their numbers."""
        batch = Batch.parse(key, kind)
        tally.batches += 1
        try:
            for number, (line, dated) in enumerate(batch.events(value)):
                tally.events += 1
                tally.untimed += dated.untimed
                tally.unsure += dated.unsure
                tally.zoneless += dated.zoneless
                tally.continued += dated.continued
                if self._matches(line, dated.nanos):
                    tally.matches += 1
                    yield number, line.text, dated
        except MisfiledError as error:
            raise MisfiledError(f"the batch {show(key)} is misfiled: {error}") from None

    def doubts(self, tally: Tally, elsewhere: Elsewhere | None) -> list[str]:
        """Say why an event may be wrongly in the result, or missing from it."""
        says = _counts(_DOUBTS, tally)
        if tally.events and self._unmet:
            fields = sorted({condition.field for condition in self._unmet})
            names = [canonical.quote(field.decode()[:100]) for field in fields[:5]]
            names += [f"{len(fields) - 5} more"] * (len(fields) > 5)
            says.append(
                f"NOT SEEN: no event of these hours has the field {' or '.join(names)}. "
                "Check the spelling and the case."
            )
        if self.dated and elsewhere is None:
            says.append(_UNCOUNTED)
        elif self.dated and (counted := _counts(_ELSEWHERE, elsewhere)):
            says += [*counted, _OWN_COUNT]
        return says

    def verdict(
        self, tally: Tally, position: int, elsewhere: Elsewhere | None, limited: bool, newest: bool
    ) -> list[str]:
        """Say what a search proves, what it could not see, and what it does not prove."""
        unsearched = []
        if limited and newest:
            count = tally.matches
            found = "This is the newest match" if count == 1 else f"These are the newest {count} matches"
            first = (
                f"{found} up to record {position}, by the hours under which "
                "events are filed, and no newer match is left out. Each batch has the hash that the log names."
            )
            elsewhere = Elsewhere()
            unsearched.append(
                "NOT SEARCHED: older events. More of them may match, and one whose time was guessed may be newer "
                "than it seems."
            )
        elif limited:
            first = (
                f"The search stopped at its limit of {tally.matches} {'match' if tally.matches == 1 else 'matches'}. "
                f"These events are verified up to record {position}, but more may match."
            )
        else:
            first = (
                f"{tally.matches} of the {tally.events} events that are filed under these hours up to record "
                f"{position} match, and no match is left out. Each batch has the hash that the log names, and holds "
                "only events of its hour."
            )
        return [first, *_counts({"erased": _ERASED}, tally), *self.doubts(tally, elsewhere), *unsearched, _NOT_PROVEN]
