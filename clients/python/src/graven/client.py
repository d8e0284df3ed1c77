"""The public operations on one vault."""

from __future__ import annotations

import builtins
import os
import re
import ssl
from collections.abc import Callable, Generator, Iterable, Iterator, Sequence
from contextlib import contextmanager
from datetime import datetime
from io import BufferedReader
from pathlib import Path
from time import time_ns
from typing import IO, TYPE_CHECKING, Literal

from .commit import commit
from .content import Content
from .download import Download
from .entries import Entry, find_entry
from .errors import ProofError, UndeliveredError
from .events import clocks
from .events.append import Appended, Appender, Call, new_id
from .events.batches import check_stream
from .events.encoding import encode_all
from .events.keys import stream_prefix
from .events.query import Query as EventQuery
from .events.search import EventSearch
from .events.watch import WatchedEvent, watch_events
from .events.writer import EventWriter
from .find import Hit, find
from .follow import follow
from .history import history_items
from .listing import Query, list_items
from .session import Session
from .state import State, default_file
from .transaction import Condition, Receipt, Tx
from .transport import Endpoint, Transport
from .verify import (
    Checkpoint,
    CountResult,
    KeyResult,
    Op,
    Policy,
    Record,
    Result,
    Verifier,
    Version,
    read_checkpoint,
    read_key,
    read_policy,
    subjects,
)
from .verify.checkpoint import parse_checkpoint
from .verify.subjects import check_integer, key_bytes
from .verify.verifier import proof_of_itself
from .watch import MAX_WAIT, Change, Watch

if TYPE_CHECKING:
    from .content import Value
    from .verify.saved import Text
    from .verify.subjects import KeyLike, Moment


def _dates(since: datetime | None, before: datetime | None) -> tuple[int | None, int | None]:
    start = None if since is None else clocks.from_datetime("since", since)
    return start, None if before is None else clocks.from_datetime("before", before)


class Client:
    """One vault of a Graven server. It returns only proven data, and is safe for threads.

    Creating a Client sends no request. Wherever a method takes `at`, that is the number of a record, a datetime with a
    time zone, or a time in RFC 3339. The default is now.
    """

    def __init__(
        self,
        url: str | Sequence[str],
        *,
        log_key: Text,
        token: str | Callable[[], str] | None = None,
        vault: str = "main",
        state: str | os.PathLike[str] | Literal[False] | None = None,
        witnesses: Policy | Text | None = None,
        ca_file: str | os.PathLike[str] | None = None,
        ssl_context: ssl.SSLContext | None = None,
        timeout: float = 60,
        patience: float = 15,
        purpose: str | None = "",
        case: str | None = "",
        trust_erasures: bool = False,
    ) -> None:
        """
        url: the server, or several nodes of a cluster. The client moves on to the next when one fails.
        token: the access token, or a function that returns the present one. Any thread may call it for any request.
        log_key: the output of `graven key`, or a `pathlib.Path` to it. Get it from a source that you trust.
        state: the file for the newest checkpoint. The default is the graven command's; False keeps it in memory.
            Only a file that you name is synced, so that it also survives a loss of power.
        witnesses: a tlog-policy whose quorum must have cosigned whatever the client returns.
        ca_file: the PEM file of the authorities that sign the server's certificate, instead of the system's.
        ssl_context: any other TLS settings, such as a client certificate.
        timeout: how many seconds a connection may be silent.
        patience: for how many seconds to repeat a request after a temporary failure.
        purpose, case: what the reads are for, if the vault records them.
        trust_erasures: accept that a value is erased although it cannot be verified. The server can then hide values.
        """
        if ca_file is not None and ssl_context is not None:
            raise ValueError("pass either ca_file or ssl_context")
        if not isinstance(log_key, (str, bytes, os.PathLike)):
            raise TypeError(f"log_key must be the output of graven key, not {type(log_key).__name__}")
        for name, text in ("purpose", purpose), ("case", case):
            if not isinstance(text, (str, type(None))):
                raise TypeError(f"{name} must be a str, not {type(text).__name__}")
        if not (timeout > 0 and patience >= 0):
            raise ValueError(f"timeout={timeout} must be positive, and patience={patience} must not be negative")
        try:
            key = read_key(log_key)
        except ProofError as error:
            raise ProofError(f"log_key: {error}; to name a file, pass a pathlib.Path", error.code) from None
        tls = ssl_context if ca_file is None else ssl.create_default_context(cafile=os.fspath(ca_file))
        endpoints = [Endpoint(one, tls, timeout) for one in ([url] if isinstance(url, str) else url)]
        headers = {"Graven-Purpose": purpose or "", "Graven-Case": case or ""}
        transport = Transport(endpoints, vault, token or "", headers, patience)
        file = None if state is False else Path(default_file(key) if state is None else state).absolute()
        policy = witnesses if witnesses is None or isinstance(witnesses, Policy) else read_policy(witnesses)
        known = State(file, state is not None, Verifier(key), transport.handover)
        self._session = Session(transport, known, policy, trust_erasures)
        self._appender = Appender(self._session)
        self._wait = min(MAX_WAIT, timeout / 2)

    def close(self) -> None:
        """Close the idle connections. This is optional, and the client stays usable."""
        self._session.transport.close()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    @property
    def checkpoint(self) -> Checkpoint | None:
        """The newest checkpoint that the client has accepted."""
        return self._session.state.newest

    @property
    def log_key(self) -> str:
        """The verifier key that was given, or the key that has replaced it."""
        return self._session.state.verifier.log_keys[0]

    @property
    def state_file(self) -> Path | None:
        return self._session.state.file

    def commit(self, tx: Tx) -> Receipt:
        """Commit a transaction, and return when it is proven to be in the log.

        After a TransportError or an UnavailableError it may have been committed. Commit the same Tx again to find out,
        or the same ops with the error's `id`.
        """
        return commit(self._session, tx)

    @contextmanager
    def transaction(
        self,
        *,
        id: str = "",
        retention_class: str = "",
        data_subject: str = "",
        reason: str = "",
        claimed_actor: str = "",
    ) -> Iterator[Tx]:
        """Commit a Tx at the end of a `with` block, unless the block raises or adds no op. See `Tx.receipt`."""
        tx = Tx(
            id=id,
            retention_class=retention_class,
            data_subject=data_subject,
            reason=reason,
            claimed_actor=claimed_actor,
        )
        yield tx
        if tx.requests:
            self.commit(tx)

    def put(
        self,
        key: KeyLike,
        value: Value,
        *,
        type: str = "",
        condition: Condition | None = None,
        id: str = "",
        retention_class: str = "",
        data_subject: str = "",
        reason: str = "",
        claimed_actor: str = "",
    ) -> Receipt:
        """Set a key to a value of any size. `Tx` and `Tx.put` describe the arguments."""
        tx = Tx(
            id=id,
            retention_class=retention_class,
            data_subject=data_subject,
            reason=reason,
            claimed_actor=claimed_actor,
        )
        return self.commit(tx.put(key_bytes(key), Content(value, borrow=True), type=type, condition=condition))

    def delete(
        self,
        key: KeyLike,
        *,
        condition: Condition | None = None,
        allow_absent: bool = False,
        id: str = "",
        reason: str = "",
        claimed_actor: str = "",
    ) -> Receipt:
        """Delete a key. Its history stays. Without `allow_absent`, the key must have a value."""
        tx = Tx(id=id, reason=reason, claimed_actor=claimed_actor)
        return self.commit(tx.delete(key, condition=condition, allow_absent=allow_absent))

    def get(self, key: KeyLike, *, at: Moment = None) -> Entry:
        """Return a key's version, or raise NotFoundError. A value over 3 MiB is downloaded when you ask for it."""
        return find_entry(self._session, key, at, with_value=True)

    def lookup(self, key: KeyLike, *, at: Moment = None) -> Entry:
        """Like `get`, but no value is downloaded until you ask for it. It also works for an erased value."""
        return find_entry(self._session, key, at, with_value=False)

    def open(self, key: KeyLike, *, at: Moment = None) -> IO[bytes]:
        """Return a temporary file with the verified value, which may be larger than memory."""
        return self.lookup(key, at=at).open()

    def list(
        self,
        prefix: KeyLike = b"",
        *,
        start: KeyLike = b"",
        end: KeyLike = b"",
        limit: int | None = None,
        reverse: bool = False,
        at: Moment = None,
        values: bool = False,
    ) -> Iterator[Entry]:
        """Iterate over the keys that have a value, in byte order, as of one moment. It is proven that none is missing.

        `start` is inclusive and `end` is exclusive. With `values`, small values come with each page.
        """
        if limit is not None:
            check_integer("limit", limit)
        query = Query(key_bytes(prefix, 0), key_bytes(start, 0), key_bytes(end, 0), limit, reverse, at, values)
        return (Entry.of(self._session, item) for item in list_items(self._session, query))

    def count(self, prefix: KeyLike = b"", *, start: KeyLike = b"", end: KeyLike = b"") -> int:
        """Return how many keys of a range have a value now."""
        return self._session.prove(subjects.count(prefix, start=start, end=end), CountResult).result.count

    def history(self, key: KeyLike, *, at: Moment = None, limit: int | None = None) -> builtins.list[Entry]:
        """Return the versions of a key, the newest first, including deletions, or raise NotFoundError.

        With `limit`, only so many are fetched. The proof of each is then that of its op, as it is if the proof of all
        versions would exceed 64 MiB.
        """
        if limit is not None:
            check_integer("limit", limit)
        return [Entry.of(self._session, item) for item in history_items(self._session, key_bytes(key), at, limit)]

    def append_events(
        self, stream: str, events: Iterable[object], *, id: str = "", time: datetime | None = None
    ) -> Appended:
        """Store events in one transaction, and return when its receipt is verified. A new stream is created.

        A str or bytes is a line, which is stored as it is. A dict becomes JSON, and gets the member "time", or the
        stream's time field, unless it has a time of its own, which a field such as "created_at" is not. The member
        has the moment of the call, which `time` replaces. For many small calls use `event_writer`, which takes far less
        disk space.

        After a TransportError or an UnavailableError, repeat the call with the error's `id`. If the id was used for
        other events, or for events that cannot be compared with these, it raises UsedIdError. They can always be
        compared if you pass the same `time`, or may read the whole vault. The client remembers the times of its last
        4,096 calls.
        """
        id, encoded = Tx(id=id).id or new_id(), encode_all(events)
        nanos = time_ns() if time is None else clocks.from_datetime("time", time)
        if not 0 <= nanos < clocks.END:
            raise ValueError(f"time={time}: expected a time in the years 1970 to 2261")
        first = self._appender.first_moment(id, nanos)
        return self._appender.append(Call(check_stream(stream), encoded, id, first if time is None else nanos))

    def search_events(
        self,
        stream: str,
        *,
        since: datetime | None = None,
        before: datetime | None = None,
        where: str | Iterable[str] = (),
        text: str | Iterable[str] = (),
        any_where: Iterable[Iterable[str]] = (),
        any_text: Iterable[Iterable[str]] = (),
        newest_first: bool = False,
        limit: int | None = None,
        cursor: str | None = None,
    ) -> EventSearch:
        """Iterate over the events that match, by hour and then by arrival. It is proven that none is left out.

        An event whose time is uncertain matches if it may have happened within the dates, and is then `possible`.
        Each of `where` is FIELD=VALUE or FIELD!=VALUE, and each of `text` must occur in the line. `any_where` and
        `any_text` have groups of alternatives, one of each must hold. The iterator's `result()` has the verdict. A
        stream without events raises NoEventsError, and a line that may or may not match UndecidedError.
        The server learns only the hours. With `newest_first`, `cursor` takes the `next_cursor` of the previous page.
        """
        if limit is not None:
            check_integer("limit", limit, 1)
        query = EventQuery(stream, *_dates(since, before), where, text, any_where, any_text)
        return EventSearch(self._session, query, newest_first, limit, cursor)

    def watch(self, prefix: KeyLike = b"", *, after: str | None = None) -> Generator[Change, None, None]:
        """Iterate without end over the changes under a prefix, by record and then by key. None can be left out.

        It requires only the roles read and prove for the prefix, and then yields each changed key's newest version.
        With the right to read history it yields every version, and says so in `every_version`. It begins at the start
        of the log, or `after` the `position` of a change. A position of another prefix or vault raises ValueError.
        """
        return Watch(self._session, key_bytes(prefix, 0), after, self._wait, of_events=False).changes()

    def watch_events(
        self,
        stream: str,
        *,
        after: str | None = None,
        since: datetime | None = None,
        before: datetime | None = None,
        where: str | Iterable[str] = (),
        text: str | Iterable[str] = (),
        any_where: Iterable[Iterable[str]] = (),
        any_text: Iterable[Iterable[str]] = (),
    ) -> Generator[WatchedEvent, None, None]:
        """Like `watch`, for the events that `search_events` would match, in the order in which they were stored.

        It waits for a stream that does not exist yet, and skips events that are proven to be erased.
        """
        query = EventQuery(stream, *_dates(since, before), where, text, any_where, any_text)
        watch = Watch(self._session, stream_prefix(stream), after, self._wait, of_events=True)
        return watch_events(self._session, query, watch)

    def event_writer(
        self,
        stream: str,
        *,
        when_full: Literal["block", "drop"],
        max_delay: float = 1,
        batch_bytes: int = 1 << 20,
        buffer_bytes: int = 16 << 20,
        on_undelivered: Callable[[UndeliveredError], object] | None = None,
        on_warning: Callable[[str], object] | None = None,
    ) -> EventWriter:
        """Start a writer that batches events. `graven.EventHandler` connects it to `logging`.

        when_full: whether an event waits for space in the buffer, or is reported as undelivered.
        max_delay: for how many seconds a buffered event waits for others. A worker process buffers nothing.
        batch_bytes: the size at which waiting events are sent at once, up to 4 MiB.
        buffer_bytes: the bound on events that are not yet stored. Each counts 64 bytes more than its line.
        on_undelivered: gets every event that the writer gives up. By default, standard error gets their number.
        on_warning: gets each kind of warning once, and failures that are retried. By default, standard error does.

        The writer calls one of these functions at a time, in any thread. They must not use the writer.
        """
        return EventWriter(
            self._appender, stream, when_full, max_delay, batch_bytes, buffer_bytes, on_undelivered, on_warning
        )

    def seq_at(self, time: datetime | str) -> int:
        """Return the number of the record that was the newest at a time, by the log's own clock."""
        result = self._session.prove(subjects.past("any", time), KeyResult).result  # a proof of any key shows it
        return result.at or result.commit.seq

    def find(self, value: Value) -> Generator[Hit, None, None]:
        """Iterate over the puts and appends of a value, the oldest first. No proof shows that there are no others.

        A str of 64 hex digits, with or without "sha256:", is the value's id. An id cannot find encrypted values.
        """
        if isinstance(value, str) and (found := re.fullmatch("(?:sha256:)?([0-9a-fA-F]{64})", value)):
            return find(self._session, "sha256:" + found[1].lower(), None)
        content = Content(value, borrow=True)
        return find(self._session, content.stored_id(), content.size)

    def follow(self, start: int = 0, *, wait: bool = True) -> Generator[Record, None, None]:
        """Iterate over the log from record `start` on. Without `wait`, stop at its present end."""
        return follow(self._session, check_integer("start", start), None if wait else self.update().size)

    def record(self, seq: int) -> Record:
        return self._session.record(seq)

    def ops(self, record: Record | int) -> builtins.list[Op]:
        """Return the ops of a record, given its number or a Record from this client. Only a transaction has any."""
        return self._session.ops(record if isinstance(record, Record) else self.record(record))

    def value_of(self, seq: int, number: int) -> BufferedReader:
        """Read the value that an op of a record wrote, even without a key. See `Entry.stream`."""
        ops = self.ops(seq)
        if check_integer("number", number) >= len(ops) or not ops[number].id:
            raise ValueError(f"op {number} of record {seq} writes no value")
        return Download(self._session, Version(seq, ops[number]), number).stream()

    def prove(self, subject: str, *, cosigned: bool = False) -> Result:
        """Fetch and verify a proof of any subject; see `graven.subjects`. Save its `file` for others to verify.

        With `cosigned`, the server adds the cosignatures that it has.
        """
        return self._session.prove(subject, Result, cosigned=cosigned).result

    def update(self) -> Checkpoint:
        """Fetch the newest checkpoint, verify that the log has only grown, and save it."""
        return self._session.trust.update()

    def accept(self, note: Text) -> None:
        """Compare a checkpoint from someone else with the known history, and raise ForkError if they differ."""
        self._session.state.refresh()
        self._session.trust.proven(0, proof_of_itself(read_checkpoint(note, parse_checkpoint)))
