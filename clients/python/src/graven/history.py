"""The versions of a key, in one proof or in pages."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice
from typing import TYPE_CHECKING

from .entries import not_found
from .errors import ProofError, ServerError
from .listing import Item
from .session import Session
from .transport import TooLargeError
from .verify import HistoryResult, KeyResult, StateResult, Version, subjects
from .verify.historypage import history_page

if TYPE_CHECKING:
    from .verify.subjects import Moment

_MAX_PAGE = 1000  # versions


def history_items(session: Session, key: bytes, at: Moment, limit: int | None) -> list[Item]:
    """Return the newest versions. Without a limit they share one proof, unless the history is too long for that."""
    if limit is None:
        try:
            return _whole(session.prove(subjects.history(key, at), HistoryResult).result)
        except ServerError as error:
            if error.code != "invalid_argument":
                raise
        except TooLargeError:
            pass
    return list(islice(_paged(session, key, at, limit), limit))


def _whole(result: HistoryResult) -> list[Item]:
    if not result.versions:
        raise not_found(result.key, None, result.file)
    return [Item(version, result.file, None) for version in result.versions]


def _paged(session: Session, key: bytes, at: Moment, limit: int | None) -> Iterator[Item]:
    last: Version | None = None
    count = 0
    while not last or last.n > 1:
        subject = subjects.history(key, last.seq - 1 if last else at)
        length = _MAX_PAGE if limit is None else min(limit - count, _MAX_PAGE)
        result, answer = session.ask("Prove", {"subject": subject}, subject, StateResult, length)
        if isinstance(result, HistoryResult):  # the whole history in one proof says the same as its pages
            yield from _whole(result)
            return
        if not isinstance(result, KeyResult):
            raise ProofError(f"the page of a history has the unexpected kind {result.kind}", "subject")
        ops = [session.trust.verify(file, 0) for file in answer.texts("versions")]
        page = history_page(result, ops, last)
        if not page:
            raise not_found(key, None, result.file)
        yield from (Item(version, proven.file, None) for version, proven in zip(page, ops, strict=True))
        last = page[-1]
        count += len(page)
