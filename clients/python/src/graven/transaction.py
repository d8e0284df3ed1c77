"""Transactions under construction, their conditions and their receipts."""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from datetime import datetime
from typing import TYPE_CHECKING

from .content import Content
from .reasons import CLAIMED_ACTOR, REASON
from .verify import Checkpoint
from .verify.canonical import Fields
from .verify.reader import encode64
from .verify.subjects import check_integer, key_bytes

if TYPE_CHECKING:
    from .content import Value
    from .verify.subjects import KeyLike


def check_id(value_id: str) -> str:
    if not isinstance(value_id, str) or not re.fullmatch("sha256:[0-9a-f]{64}", value_id):
        raise ValueError(f"{value_id!r:.100} is not the id of a value; use Entry.id or graven.id_of(data)")
    return value_id


def _check_text(name: str, text: str, most: int) -> str:
    if not isinstance(text, str):
        raise TypeError(f"{name} must be a str, not {type(text).__name__}")
    if len(text.encode()) > most:
        raise ValueError(f"{name} has {len(text.encode())} bytes, but the limit is {most}")
    return text


@dataclass(frozen=True)
class Condition:
    """What must be true of a key when a transaction commits. Create one with a class method."""

    test: str
    operand: bool | int | str

    @classmethod
    def absent(cls) -> Condition:
        """The key has no value."""
        return cls("absent", True)

    @classmethod
    def present(cls) -> Condition:
        """The key has a value."""
        return cls("present", True)

    @classmethod
    def at_seq(cls, seq: int) -> Condition:
        """The key's newest version is that of this record, as in `Entry.seq` and `Receipt.seq`."""
        return cls("seq", check_integer("seq", seq))

    @classmethod
    def has_value(cls, value_id: str) -> Condition:
        """The key's value has this id, as in `Entry.id`."""
        return cls("value", check_id(value_id))


def _test(condition: Condition | None) -> Fields | None:
    if condition is not None and not isinstance(condition, Condition):
        raise TypeError(f"expected a Condition, such as Condition.absent(), not {type(condition).__name__}")
    return {condition.test: condition.operand} if condition else None


@dataclass(frozen=True)
class Receipt:
    """It is proven that record `seq` is the transaction. `proof` is the file that shows it to others.

    `replayed` is the server's claim that the idempotency id was committed before, and that this is its first receipt.
    `warnings` are its remarks on the write, which are not verified.
    """

    seq: int
    time: datetime
    id: str
    replayed: bool
    checkpoint: Checkpoint
    proof: bytes = field(repr=False)
    warnings: tuple[str, ...] = ()


@dataclass(frozen=True)
class Request:
    """One op in two forms: as a field of the API's message, and as the members of the line that the log must have.

    The members that describe the value are filled in from the receipt.
    """

    name: str
    message: Fields
    line: Fields
    content: Content | None = None


class Tx:
    """Ops that are committed together or not at all. Each method returns the Tx. It is for one thread at a time.

    `id` is the idempotency id, and the first commit sets one if it is empty. Committing a Tx again, even from another
    process, returns the first receipt. `retention_class` selects the retention rules of the values. `data_subject`
    names the person whom they are about, so that they can be erased, and requires an encrypted class. A key with a
    binding gets its class from that. `reason` says why the transaction is written, and becomes its last op.
    `claimed_actor` names the person for whom you act. It is recorded as your claim, beside the token's actor.
    """

    def __init__(
        self,
        *,
        id: str = "",
        retention_class: str = "",
        data_subject: str = "",
        reason: str = "",
        claimed_actor: str = "",
    ) -> None:
        if not re.fullmatch("([a-z0-9][a-z0-9._-]{0,62})?", retention_class):
            raise ValueError(f"retention_class={retention_class!r}: expected 1 to 63 of a-z, 0-9, '.', '_' and '-'")
        self.id = _check_text("id", id, 256)
        self.retention_class = retention_class
        self.data_subject = data_subject
        if _check_text("reason", reason, 4096).isspace():
            raise ValueError("reason must not be blank")
        if _check_text("claimed_actor", claimed_actor, 256).isspace() or re.search("[\0-\x1f\x7f-\x9f]", claimed_actor):
            raise ValueError("claimed_actor must not be blank, or have control characters")
        self.reason, self.claimed_actor = reason, claimed_actor
        self.receipt: Receipt | None = None
        self._conditions: list[Request] = []
        self._writes: list[Request] = []

    @property
    def requests(self) -> list[Request]:
        """The ops in the order of the log, which has the conditions first."""
        requests = self._conditions + self._writes
        for text, kind in (self.claimed_actor, CLAIMED_ACTOR), (self.reason, REASON):
            if requests and text:
                requests += Tx().append(text, type=kind).requests
        return requests

    def put(
        self,
        key: KeyLike,
        value: Value | Content,
        *,
        type: str = "",
        condition: Condition | None = None,
        data_subject: str = "",
    ) -> Tx:
        """Set a key to bytes, text, the content of a `pathlib.Path`, a binary file, or an iterator of bytes."""
        return self._add_value("put", key_bytes(key), value, type, _test(condition), data_subject)

    def append(self, value: Value, *, type: str = "", data_subject: str = "") -> Tx:
        """Record a value without a key."""
        return self._add_value("append", None, value, type, None, data_subject)

    def _add_value(
        self, name: str, key: bytes | None, value: Value | Content, media_type: str, test: object, data_subject: str
    ) -> Tx:
        _check_text("type", media_type, 255)
        message = {"key64": key and encode64(key), "type": media_type, "if": test, "dataSubject": data_subject}
        line: Fields = {"op": name, "key": key, "value": None, "size": None, "type": media_type or None}
        line |= {"chunks": None, "enc": None, "if": test}
        content = value if isinstance(value, Content) else Content(value)
        self._writes.append(Request(name, message, line, content))
        return self

    def delete(self, key: KeyLike, *, condition: Condition | None = None, allow_absent: bool = False) -> Tx:
        """Delete a key. Its history stays. Without `allow_absent`, the key must have a value."""
        name, test = key_bytes(key), _test(condition)
        message = {"key64": encode64(name), "if": test, "allowAbsent": bool(allow_absent)}
        self._writes.append(Request("delete", message, {"op": "delete", "key": name, "if": test}))
        return self

    def require(self, key: KeyLike, condition: Condition) -> Tx:
        """Make the transaction depend on a key that it does not write."""
        name, test = key_bytes(key), _test(condition)
        if test is None:
            raise TypeError("require needs a Condition")
        line = {"op": "if", "key": name, **test}
        self._conditions.append(Request("require", {"key64": encode64(name), "if": test}, line))
        return self

    def require_unchanged(self, start: KeyLike, end: KeyLike, since: int) -> Tx:
        """Require that no key from `start` up to `end` was written after record `since`. Empty bounds are open."""
        low, high = key_bytes(start, 0), key_bytes(end, 0)
        message = {"from64": encode64(low), "to64": encode64(high), "since": since}
        line = {"op": "if", "from": low or None, "to": high or None, "since": check_integer("since", since)}
        self._conditions.append(Request("requireUnchanged", message, line))
        return self
