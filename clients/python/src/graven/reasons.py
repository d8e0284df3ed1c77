"""Reads why a transaction was written, and for whom."""

from __future__ import annotations

from typing import NamedTuple

from .download import Download
from .errors import AccessError, ErasedError, LostError
from .session import Session
from .verify import Record, Version

REASON, CLAIMED_ACTOR = "text/vnd.graven.reason", "text/vnd.graven.claimed-actor"
_MAX_SIZE = 4096


class Reason(NamedTuple):
    """The verified text of a reason or a claimed actor, and why some or all of it cannot be shown."""

    text: str
    missing: str


def _read(session: Session, version: Version, number: int) -> Reason:
    if version.size > _MAX_SIZE:  # any writer can append a value of this type
        return Reason("", "unreadable")
    try:
        return Reason(b"".join(Download(session, version, number).parts()).decode(errors="replace"), "")
    except ErasedError as error:
        return Reason("", "lost" if isinstance(error, LostError) else "erased")
    except AccessError:
        return Reason("", "unreadable")


def reason_of(session: Session, record: Record, kind: str) -> Reason:
    """Return the reason or the claimed actor of a proven record. A merged write can have two, which are joined."""
    parts = [
        _read(session, Version(record.seq, op), number)
        for number, op in enumerate(session.ops(record))
        if op.kind == "append" and op.type == kind
    ]
    missing = next((part.missing for part in parts if part.missing), "")
    return Reason("; ".join(part.text for part in parts if part.text), missing)
