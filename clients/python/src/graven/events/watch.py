"""Watches the batches of a stream, and filters them here."""

from __future__ import annotations

from collections.abc import Generator
from dataclasses import dataclass

from ..errors import MisfiledError
from ..session import Session
from ..verify.reader import show, to_bytes
from ..watch import Place, Watch
from .batches import Batch
from .clocks import to_datetime
from .keys import batch_range
from .query import Query
from .search import Match
from .source import Source
from .verdict import Tally


@dataclass(frozen=True)
class WatchedEvent(Match):
    """An event of a watch. `position` resumes the watch after it."""

    position: str = ""


def watch_events(session: Session, query: Query, watch: Watch) -> Generator[WatchedEvent, None, None]:
    start, end = batch_range(query.stream)
    for head, items in watch.rounds():
        batches = [item.version for item in items if start <= item.version.key < end]  # the others are pointers
        for batch in batches:
            if batch.deleted or batch.n != 1:
                raise MisfiledError(f"the batch {show(batch.key)} was replaced or deleted")
        source = Source(session, query, head.size - 1)
        for listed in source.with_values([batch for batch in batches if query.needs(batch.key, to_bytes(batch.type))]):
            seq, key, kind = listed.version.seq, listed.version.key, to_bytes(listed.version.type)
            value = source.value(listed)
            if value is None:
                Batch.parse(key, kind)
                continue
            for number, line, d, possible in query.scan(key, kind, value, Tally()):
                if (place := Place(seq, key, number + 1)) > watch.done:
                    flags = d.untimed, d.unsure, d.zoneless, d.continued, possible
                    position = watch.spell(place, head.size, head.root)
                    yield WatchedEvent(line, to_datetime(d.nanos), seq, *flags, d.span, position)
