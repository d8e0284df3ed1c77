"""Joins proofs to a page of a key's history, for which the proof of all versions may be too large."""

from __future__ import annotations

from collections.abc import Sequence

from ..errors import ProofError
from . import statetree
from .reader import require
from .results import KeyResult, OpResult, Result, Version


def history_page(key: KeyResult, ops: Sequence[Result], previous: Version | None) -> list[Version]:
    """Return a part of a history, the newest version first.

    `ops` prove the op that wrote the key's version and the ones before it, under the same checkpoint. `previous` is
    the last version of the page that this one must continue.
    """
    seq, n = (key.version.seq, key.version.n) if key.version else (0, 0)
    continues = not previous or (seq, n) == (previous.op.prev, previous.n - 1)
    require(continues, "proof", "the page does not continue the history")
    require(not n or bool(ops), "proof", f"the page of a history lacks version {n}")
    page: list[Version] = []
    for proven in ops:
        require(n > 0, "proof", "the page of a history continues before version 1")
        if not isinstance(proven, OpResult) or (proven.op.space, proven.op.key) != (key.space, key.key):
            raise ProofError("the page has a proof that is no version of the key", "proof")
        require(proven.checkpoint == key.checkpoint, "proof", "the page has proofs under different checkpoints")
        require((proven.record.seq, proven.op.n) == (seq, n), "proof", f"expected version {n} in record {seq}")
        statetree.check_links(proven.op, seq, key.created)
        page.append(Version(seq, proven.op))
        seq, n = proven.op.prev, n - 1
    if key.version:
        require(page[0].op.line == key.version.op.line, "proof", "the page has another op than the proof of the key")
    return page
