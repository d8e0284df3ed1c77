"""Says in sentences what a search proves. testdata/format/events/verdicts.jsonl has cases."""

from __future__ import annotations

from dataclasses import dataclass
from typing import NamedTuple

from ..verify import canonical

_NOT_PROVEN = (
    "NOT PROVEN: that every event was sent, that its content and its time are true, that it was filed under its hour "
    "on arrival, or that no event of these hours arrives later."
)


@dataclass
class Tally:
    """What a search has read. `possible` counts the matches that may be outside the dates.

    `erased` counts the batches that are gone, and each erased event of a shared batch.
    """

    matches: int = 0
    events: int = 0
    batches: int = 0
    erased: int = 0
    possible: int = 0


class Extent(NamedTuple):
    """Which of a search's matches were delivered."""

    newest: bool = False  # they came by descending time
    paged: bool = False  # they follow a cursor
    limited: bool = False  # the search has stopped at its limit


def _claim(tally: Tally, position: int, extent: Extent) -> str:
    some = f"{tally.matches} of the matches up to record {position}"
    if extent.paged:
        return f"This page has the {'next' if extent.limited else 'last'} {some}, and follows its cursor without a gap."
    if extent.limited and extent.newest:
        return f"These are the newest {some}, by the times under which they are filed. Older events may match too."
    if extent.limited:
        return f"These are the first {some}. More events may match."
    return (
        f"{tally.matches} of the {tally.events} events that were read match, and no match is left out up to record "
        f"{position}."
    )


def verdict(tally: Tally, position: int, extent: Extent, unknown_fields: list[bytes]) -> list[str]:
    """Say what a search up to a record proves, and what it does not. The tally has the delivered matches."""
    says = [_claim(tally, position, extent) + " Each batch has the hash that the log names."]
    if possible := tally.possible:
        says.append(f"POSSIBLE matches among them, whose time is uncertain and may be outside the dates: {possible}.")
    if tally.erased:
        says.append(f"ERASED batches, which may have had matches: {tally.erased}. The log records each erasure.")
    if tally.events and unknown_fields:
        names = [canonical.quote(field.decode()[:100]) for field in unknown_fields[:5]]
        names += [f"{len(unknown_fields) - 5} more"] * (len(unknown_fields) > 5)
        says.append(f"No event that was read has the field {' or '.join(names)}. Check the spelling and the case.")
    return [*says, _NOT_PROVEN]
