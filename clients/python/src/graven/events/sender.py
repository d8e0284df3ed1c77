"""The buffer of a writer in one process, and the thread that empties it.

The thread takes batches from a queue. If the vault refuses one, its halves are tried, down to single events. The id is
kept until a transaction has committed with it. So of an attempt whose outcome is unknown and a later one with a part of
its events, the vault takes at most one, and the success of a part shows that no other attempt has happened.

A signal handler can write an event in the middle of another write, and wait for it. So a write takes no lock: it only
appends to a deque and uses SimpleQueue, which are reentrant.
"""

from __future__ import annotations

import queue
import threading
import time
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import NamedTuple

from ..errors import ConflictError, GravenError, ServerError, UndeliveredError, UsedIdError
from ..locks import ProcessLock
from ..retry import is_temporary
from .append import Appender, Call, new_id
from .batches import Batch
from .encoding import Event
from .reports import Reporter, inside
from .times import Rules

_EVENT_OVERHEAD, _BATCH_EVENTS = 64, 10_000
_FIRST_PAUSE, _LONGEST_PAUSE = 0.25, 2  # calls that wait for their events must not time out during a pause


def _weight(event: Event) -> int:
    return len(event.text) + _EVENT_OVERHEAD


def _may_end(error: Exception) -> bool:
    if isinstance(error, ServerError) and not isinstance(error, UsedIdError):
        waits = error.kind == "read-only" or error.reason in ("clock", "no_key")
        if waits or isinstance(error, ConflictError) or error.code in ("resource_exhausted", "internal", "canceled"):
            return True
    return is_temporary(error) if isinstance(error, GravenError) else isinstance(error, OSError)  # of a token function


class Limits(NamedTuple):
    max_delay: float
    batch_bytes: int
    buffer_bytes: int


@dataclass
class Entry:
    """An accepted event. Once it is settled, it is stored unless it has a `loss`."""

    event: Event
    due: float
    end: int  # the weight of all events up to this one
    settled: bool = False
    loss: UndeliveredError | None = None


@dataclass
class _Delivery:
    """The events of a batch that are neither stored nor reported. The first part is the one that is being sent."""

    parts: deque[list[Entry]]
    entries: list[Entry]  # the whole batch
    # These are given up. Their report waits until it is known whether an attempt with the present id has happened.
    held: list[tuple[list[Entry], Exception]] = field(default_factory=list)
    doubt: bool = False
    sending: bool = False


class Sender:
    """Delivers the events that one process gives to a writer, in their order."""

    def __init__(self, appender: Appender, stream: str, limits: Limits, reports: Reporter) -> None:
        self._appender, self._stream, self._limits, self._reports = appender, stream, limits, reports
        self._queue: deque[Entry] = deque()
        self._taken: Entry | None = None  # the last one that has left the queue
        # Positions in the sum of all weights. Concurrent writes may miscount, which only loosens a bound a little.
        self._accepted = self._cut_at = self._settled = 0
        self._wake: queue.SimpleQueue[None] = queue.SimpleQueue()
        self._waiters: set[queue.SimpleQueue[None]] = set()
        self._running = threading.Lock()  # the thread takes it, and never releases it
        self._hurried: Entry | None = None  # events up to this one do not wait for the delay
        self._idle = True  # the thread may be waiting without a timeout
        self._lock = ProcessLock()  # it guards all that follows, and the taking of entries from the queue
        self._delivery: _Delivery | None = None
        self._lost = self._rejected = 0  # events that were given up after they were accepted, and before
        self._last: UndeliveredError | None = None
        self._unknown = self._reporting = self.abandoned = False

    def start(self) -> None:
        if not self._running.locked():
            threading.Thread(target=self._run, name=f"graven-events-{self._stream}", daemon=True).start()

    def has_space(self, event: Event) -> bool:
        fits = self._accepted - self._settled + _weight(event) <= self._limits.buffer_bytes
        return fits or not (self._queue or self._delivery)

    def put(self, event: Event, urgent: bool) -> Entry:
        self._accepted += _weight(event)
        entry = Entry(event, time.monotonic() + self._limits.max_delay, self._accepted)
        self._queue.append(entry)
        if urgent:
            self._hurried = entry
        if urgent or self._idle or self._has_full_batch():
            self._wake.put(None)
        return entry

    def _has_full_batch(self) -> bool:
        return self._accepted - self._cut_at >= self._limits.batch_bytes or len(self._queue) >= _BATCH_EVENTS

    def wait_until(self, done: Callable[[], bool], timeout: float | None) -> bool:
        """Wait for a condition that the thread brings about. Meanwhile, it sends events without a delay."""
        deadline = None if timeout is None else time.monotonic() + timeout
        waiter: queue.SimpleQueue[None] = queue.SimpleQueue()
        try:
            self._waiters.add(waiter)
            self._wake.put(None)
            while not done():
                waiter.get(timeout=None if deadline is None else max(deadline - time.monotonic(), 0))
            return True
        except queue.Empty:
            return done()
        finally:
            self._waiters.discard(waiter)

    def _notify(self) -> None:
        for waiter in list(self._waiters):
            waiter.put(None)

    def drain(self, timeout: float | None) -> bool:
        """Wait until the events that were accepted before are settled."""
        try:
            last = self._hurried = self._queue[-1]
        except IndexError:
            if not self._taken:
                return True
            last = self._taken
        return self.wait_until(lambda: last.settled, timeout)

    def describe(self, lines: list[bytes], cause: BaseException, unknown: bool) -> UndeliveredError:
        fate = "may or may not be stored" if unknown else "were not stored"
        report = UndeliveredError(f"stream {self._stream!r}: events that {fate}: {len(lines)}: {cause}")
        report.lines, report.unknown, report.__cause__ = tuple(lines), unknown, cause
        return report

    def reject(self, event: Event, cause: Exception) -> UndeliveredError:
        report = self.describe([event.text], cause, False)
        with self._lock():
            self._rejected += 1
            self._last = report
        self._reports.undelivered(report, dropped=isinstance(cause, BufferError))
        return report

    def _give_up(self, entries: list[Entry], cause: Exception, unknown: bool) -> None:
        """Report accepted events. Their lines have the time at which they were written, so they can be sent again."""
        batch = Batch(Rules(3), time.time_ns())
        report = self.describe([entry.event.line(batch).text for entry in entries], cause, unknown)
        with self._lock():
            self._lost += len(entries)
            self._last, self._unknown = report, self._unknown or unknown
        for entry in entries:
            entry.loss = report
        self._reports.undelivered(report)

    def raise_losses(self, also_rejected: bool) -> None:
        count = self._lost + (self._rejected if also_rejected else 0)
        if count and self._last:
            error = UndeliveredError(f"events that were not delivered: {count}; the last report: {self._last}")
            error.unknown = self._unknown
            raise error from self._last.__cause__

    def abandon(self) -> None:
        """Report the events that are not stored. A request cannot be interrupted, so the thread ends after it."""
        with self._lock():
            self.abandoned = True
            delivery, self._delivery = self._delivery, None
            unknown = bool(delivery and (delivery.doubt or delivery.sending))
            queued = [self._take() for _ in range(len(self._queue))]
        late = TimeoutError("the writer was closed before they were stored")
        if delivery:
            for entries, cause in [*delivery.held, *((part, late) for part in delivery.parts)]:
                self._give_up(entries, cause, unknown)
        if queued:
            self._give_up(queued, late, False)
        self._reports.flush()
        self.wait_until(lambda: not self._reporting or inside.writer, None)
        self._settle([*(delivery.entries if delivery else ()), *queued])

    def _settle(self, entries: list[Entry]) -> None:
        for entry in entries:
            entry.settled = True
        self._notify()

    def _run(self) -> None:
        if not self._running.acquire(blocking=False):  # two first writes have each started a thread
            return
        inside.writer = True
        while delivery := self._next():
            self._deliver(delivery)
            self._reports.flush()
            with self._lock():
                if self._delivery is not delivery:
                    return
                self._delivery = None
                self._settled = self._cut_at if self._queue else self._accepted
            self._settle(delivery.entries)

    def _next(self) -> _Delivery | None:
        """Wait until a batch is due. Return None once the writer is abandoned."""
        while True:
            while not self._wake.empty():
                self._wake.get()
            with self._lock():
                if self.abandoned:
                    return None
                self._idle = True  # before the queue is read, so that a write in between wakes this thread
                left = self._queue[0].due - time.monotonic() if self._queue else None
                self._idle = left is None
                awaited = self._waiters or self._hurried and not self._hurried.settled
                if left is not None and (left <= 0 or awaited or self._has_full_batch()):
                    return self._cut()
            with suppress(queue.Empty):
                self._wake.get(timeout=left)

    def _take(self) -> Entry:
        self._taken = self._queue[0]  # first, so that `drain` finds the entry in one of the two places
        return self._queue.popleft()

    def _cut(self) -> _Delivery:
        entries = [self._take()]
        weight = _weight(entries[0].event)
        while self._queue and len(entries) < _BATCH_EVENTS:
            weight += _weight(self._queue[0].event)
            if weight > self._limits.batch_bytes:
                break
            entries.append(self._take())
        self._cut_at = entries[-1].end
        self._delivery = _Delivery(deque([entries]), entries)
        return self._delivery

    def _deliver(self, delivery: _Delivery) -> None:
        call = Call(self._stream, [], new_id(), time.time_ns())
        while delivery.parts:
            call.events = [entry.event for entry in delivery.parts[0]]
            failure = self._retry(delivery, call)
            with self._lock():
                if self.abandoned:
                    return
                part = delivery.parts.popleft()
                delivery.sending = False
                if not failure:
                    delivery.doubt = False
                elif call.refused and len(part) > 1:
                    delivery.parts.extendleft([part[len(part) // 2 :], part[: len(part) // 2]])
                else:
                    delivery.held.append((part, failure))
                    while delivery.parts and not call.refused:  # the failure would meet them too
                        delivery.held.append((delivery.parts.popleft(), failure))
                if failure and delivery.parts:
                    continue
                held, delivery.held, self._reporting = delivery.held, [], True
            for entries, cause in held:
                self._give_up(entries, cause, delivery.doubt)
            self._reporting = False
            self._notify()
            call = Call(self._stream, [], new_id(), time.time_ns())

    def _retry(self, delivery: _Delivery, call: Call) -> Exception | None:
        """Repeat the same request until it succeeds, fails for good, or the writer is abandoned."""
        pause = _FIRST_PAUSE
        while True:
            with self._lock():
                if self.abandoned:
                    return None
                delivery.sending = True
            try:
                self._reports.filed(self._appender.append(call).warnings)
                return None
            except Exception as error:  # also that of a token function, which must not end the thread
                with self._lock():
                    # Nobody else has this id, so an earlier attempt has used it.
                    delivery.doubt = delivery.doubt or call.unknown or isinstance(error, UsedIdError)
                    delivery.sending = False
                if not _may_end(error):
                    return error
                self._reports.retrying(error)
            time.sleep(pause)
            pause = min(2 * pause, _LONGEST_PAUSE)
