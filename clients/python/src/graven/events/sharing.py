"""Decides which data subjects share a batch, as the Go libraries do (§58).

A batch takes about a kilobyte besides its events, in the store and in each search. So the data subjects that have only
a few events in an hour share one.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace

from ..verify.lines import MAX_LINES
from .batches import MAX_TYPE, STORED_TIMES, media_type
from .drafts import Draft
from .spans import spell_note
from .times import Rules

_OWN_LINES, _OWN_BYTES = 8, 16 << 10  # from here on, a draft is worth a batch of its own
_FEWEST = 4  # so many drafts make up for the records that a shared batch needs
_SHARED_SIZE = 128 << 10  # it keeps a batch within the default value limit when its lines are encrypted


@dataclass
class _Group:
    """The drafts that are to become one batch. All have the same hour and span."""

    drafts: list[Draft] = field(default_factory=list)
    lines: int = 0
    size: int = 0

    def merged(self, rules: Rules) -> list[Draft]:
        if len(self.drafts) < _FEWEST:
            return self.drafts
        lines = [line for draft in self.drafts for line in draft.lines]
        timings = [timing for draft in self.drafts for timing in draft.timings]
        return [Draft(replace(self.drafts[0].batch, rules=rules), b"", lines, timings=timings, stores_times=True)]


def share(drafts: list[Draft], rules: Rules) -> list[Draft]:
    """Return the drafts, with one in the place of each group that can share a batch."""
    rules = rules._replace(version=STORED_TIMES, gzip=False, shared=True)
    if len(drafts) < _FEWEST or len(media_type(rules)) > MAX_TYPE:
        return drafts
    groups: list[_Group] = []
    filling: dict[tuple[int, bytes], _Group] = {}
    for draft in drafts:
        lines, size = len(draft.lines), draft.size + draft.time_bytes
        if not draft.subject or lines >= _OWN_LINES or size >= _OWN_BYTES:
            groups.append(_Group([draft]))
            continue
        place = draft.batch.hour, spell_note(draft.span(), draft.batch.hour)
        group = filling.get(place)
        if not group or group.lines + lines > MAX_LINES or group.size + size > _SHARED_SIZE:
            group = filling[place] = _Group()
            groups.append(group)
        group.drafts.append(draft)
        group.lines, group.size = group.lines + lines, group.size + size
    return [draft for group in groups for draft in group.merged(rules)]
