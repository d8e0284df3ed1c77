"""Commits events as one transaction.

The batches depend only on the events, the stream's settings, the id and the moment of the call. So a repeated call is
the same request, which the vault answers with the first receipt.
"""

from __future__ import annotations

import secrets
import time
from dataclasses import dataclass, replace
from itertools import islice

from ..commit import commit
from ..download import Download
from ..errors import AccessError, ConflictError, GravenError, ProofError, ServerError, UsedIdError, VerificationError
from ..locks import ProcessLock
from ..messages import Message
from ..retry import repeats
from ..session import Session
from ..transaction import Tx
from ..verify import Version
from ..verify.reader import to_bytes
from .batches import MAX_BATCH, MAX_TYPE, STORED_TIMES, Batch, media_type, parse_rules
from .encoding import MAX_BYTES, MAX_STAMP, Event
from .filing import Filed, Stream, file_events
from .pointers import POINTER_TYPE
from .times import Rules

_REMEMBERED_CALLS, _REMEMBERED_STREAMS = 4096, 1024
_STREAM_SECONDS = 60  # then its settings are asked for again, because a server does not enforce all of them
_REFILINGS = 3
# After these, the transaction may be in the log.
_OPEN_CODES = "unavailable", "deadline_exceeded", "canceled", "internal", "unknown", "data_loss"


@dataclass(frozen=True)
class Appended:
    """It is proven that record `seq` has the events. `replayed` says that an earlier call with this `id` stored them.

    `warnings` say which events have an uncertain time, and what else was not filed as you may expect.
    """

    seq: int
    id: str
    replayed: bool
    warnings: tuple[str, ...] = ()


@dataclass
class Call:
    """One transaction with events. After a failure, `unknown` says that it may be in the log."""

    stream: str
    events: list[Event]
    id: str
    nanos: int
    unknown: bool = False
    refused: bool = False  # the failure may be due to some of the events


def new_id() -> str:
    return secrets.token_hex(16)


def _parse_stream(name: str, said: Message) -> Stream:
    version = said.number("version") or 1
    if version > 2:
        raise ProofError(f"the stream {name!r} has the version {version}; upgrade this client", "version")
    texts = [to_bytes(said.text(member)) for member in ("time", "subject", "zone", "layout", "year", "list")]
    rules = Rules(version, texts[0], texts[1], texts[2], texts[3], texts[4], texts[5], said.flag("compress"))
    kind = media_type(rules)
    readable = kind.decode(errors="replace").encode() == kind and len(kind) <= MAX_TYPE
    if said.text("name") != name or not readable or parse_rules(kind) != rules:
        raise VerificationError(f"the answer does not describe the stream {name!r}")
    try:
        retention_class = Tx(retention_class=said.text("class")).retention_class
    except ValueError as error:
        raise VerificationError(f"the stream {name!r} has no valid class: {error}") from None
    flags = said.flag("pointers"), said.flag("shares")
    return Stream(name, rules, said.number("takes"), retention_class, said.text("unattributed"), *flags)


def _is_denied(error: GravenError) -> bool:
    """Report whether a rule of the vault refuses a write, which may be due to its class or to some of its events."""
    return isinstance(error, AccessError) and error.code == "permission_denied" and "vault-closed" not in error.refusals


def _used_id(call: Call, seq: int, different: bool, why: str) -> UsedIdError:
    error = UsedIdError(f"nothing was stored: the id {call.id!r} {why}")
    error.code, error.id, error.seq, error.different = "failed_precondition", call.id, seq, different
    return error


class Appender:
    """Appends events to one vault, and remembers its streams and the moments of the last calls. Safe for threads."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._lock = ProcessLock()
        self._moments: dict[str, int] = {}
        self._streams: dict[str, tuple[Stream, float]] = {}

    def first_moment(self, id: str, now: int) -> int:
        with self._lock():
            first = self._moments.setdefault(id, now)
            if len(self._moments) > _REMEMBERED_CALLS:
                del self._moments[next(iter(self._moments))]
            return first

    def _open(self, name: str, fresh: bool) -> Stream:
        known = self._streams.get(name)
        if known and not fresh and time.monotonic() - known[1] < _STREAM_SECONDS:
            return known[0]
        transport = self._session.transport
        self._session.trust.check_write()  # creating a stream is a write
        headers = {"Graven-Events-Version": str(STORED_TIMES)}  # a new stream then requires pointers
        answer = transport.fetch("POST", f"/events/{transport.vault}/{name}", 1 << 20, headers=headers)
        stream = _parse_stream(name, Message.parse(answer).message("stream"))
        if len(self._streams) >= _REMEMBERED_STREAMS:
            self._streams.clear()
        self._streams[name] = stream, time.monotonic()
        return stream

    def append(self, call: Call) -> Appended:
        """Store the events of a call once."""
        call.refused = False
        try:
            return self._append(call)
        except GravenError as error:
            if not isinstance(error, ConflictError):
                error.id = call.id
            raise

    def _append(self, call: Call) -> Appended:
        stream, refilings = self._open(call.stream, False), _REFILINGS
        while True:
            try:
                return self._file_and_commit(call, stream)
            except UsedIdError:
                raise
            except ServerError as error:
                stale = isinstance(error, ConflictError) and refilings > 0
                if stale or _is_denied(error) and refilings > 0:  # the settings or the class may have changed
                    earlier, stream, refilings = stream, self._open(call.stream, True), refilings - 1
                    if stale or stream != earlier:
                        continue
                call.refused = _is_denied(error) or error.code == "invalid_argument"
                raise

    def _file_and_commit(self, call: Call, stream: Stream) -> Appended:
        batches, warnings = file_events(stream, call.events, call.id, call.nanos)
        try:
            try:  # a named class puts the batches into blocks that expire together
                done = self._commit(call, batches, stream.retention_class)
            except AccessError as error:
                if not stream.retention_class or not _is_denied(error):
                    raise
                done = self._commit(call, batches, "")  # some hours may be bound to another class
        except ServerError as error:
            if "write-once" in error.refusals:
                why = "and this time are already those of a batch, whose events were not compared with these"
                raise _used_id(call, 0, False, why) from error
            if not (isinstance(error, ConflictError) and error.id):
                raise
            done = self._compare(call, error.seq)
        return replace(done, warnings=(*warnings, *done.warnings))

    def _commit(self, call: Call, batches: list[Filed], retention_class: str) -> Appended:
        tx, before = Tx(id=call.id, retention_class=retention_class), repeats()
        for batch in batches:
            tx.put(batch.key, batch.value, type=batch.type, data_subject=batch.subject)
        try:
            receipt = commit(self._session, tx)
        except Exception as error:
            refusal = isinstance(error, ServerError) and error.code not in _OPEN_CODES
            call.unknown = call.unknown or not refusal or repeats() != before
            raise
        return Appended(receipt.seq, call.id, receipt.replayed, receipt.warnings)

    def _compare(self, call: Call, seq: int) -> Appended:
        """Answer a call whose id was used in a record, as a call at another moment has another request."""
        try:
            same = self._is_stored_in(call, seq)
        except GravenError as error:
            if error.shows_tampering:
                raise
            advice = "a new call needs a new id, also in another stream, and a repeated one needs the same time"
            advice += " unless the caller may read"
            why = f"was used in record {seq}, whose events could not be read and compared with these; {advice}"
            raise _used_id(call, seq, False, why) from error
        if not same:
            raise _used_id(call, seq, True, f"was used in record {seq} for other events; give each call its own id")
        return Appended(seq, call.id, True)

    def _is_stored_in(self, call: Call, seq: int) -> bool:
        record = self._session.record(seq)
        if record.kind != "tx" or record.fields.get("id") != call.id:
            raise VerificationError(f"record {seq} is not the transaction {call.id!r}")
        stored: list[bytes] = []
        batch, room = None, MAX_BYTES + MAX_STAMP * len(call.events)
        for number, op in enumerate(self._session.ops(record)):
            if op.type == POINTER_TYPE:
                continue
            ours = op.kind == "put" and op.key.startswith(f"events/{call.stream}/".encode())
            if not ours or op.size > 2 * MAX_BATCH or room < 0 or len(stored) > len(call.events):
                return False
            batch = Batch.parse(op.key, to_bytes(op.type))
            value = b"".join(Download(self._session, Version(seq, op), number).parts())
            for event in islice(batch.events(value), len(call.events) + 1):
                if not event:
                    raise GravenError(f"an event of record {seq} is erased")
                stored.append(event[0].text)
                room -= len(event[0].text)
        stored.sort()
        # A batch has the oldest version that reads it alike, which may not be the one that decided about a time.
        readings = [replace(batch, rules=batch.rules._replace(version=n)) for n in (3, 2, 1)] if batch else []
        return any(sorted(event.line(reading).text for event in call.events) == stored for reading in readings)
