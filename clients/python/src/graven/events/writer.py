"""A buffering writer of events.

One thread takes batches from a queue. If the vault refuses one, its halves are tried, down to single events. The id is
kept until a transaction has committed with it. So of an attempt whose outcome is unknown and a later one with a part of
its events, the vault takes at most one, and the success of a part shows that no other attempt has happened.
"""

from __future__ import annotations

import atexit
import logging  # noqa: F401 (its exit hook then runs after ours, and does not wait a second time)
import os
import sys
import threading
import time
import weakref
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Literal

from ..errors import ConflictError, GravenError, ServerError, UndeliveredError, UsedIdError
from ..retry import is_temporary
from .append import Appender, Call, new_id
from .batches import Batch, check_stream
from .encoding import Event, encode
from .reports import Reporter, inside
from .times import Rules

_EVENT_OVERHEAD, _BATCH_EVENTS, _MAX_BATCH_BYTES = 64, 10_000, 4 << 20
_FIRST_PAUSE, _LONGEST_PAUSE = 0.25, 16
DEFAULT_TIMEOUT = 10.0


def _weight(event: Event) -> int:
    return len(event.text) + _EVENT_OVERHEAD


def _may_end(error: Exception) -> bool:
    if isinstance(error, ServerError) and not isinstance(error, UsedIdError):
        waits = error.kind == "read-only" or error.reason in ("clock", "no_key")
        if waits or isinstance(error, ConflictError) or error.code in ("resource_exhausted", "internal", "canceled"):
            return True
    return is_temporary(error) if isinstance(error, GravenError) else isinstance(error, OSError)  # of a token function


@dataclass
class _Delivery:
    """The events of a batch that are neither stored nor reported. The first part is the one that is being sent."""

    parts: deque[list[Event]]
    count: int  # of the whole batch
    weight: int
    # These are given up. Their report waits until it is known whether an attempt with the present id has happened.
    held: list[tuple[list[Event], Exception]] = field(default_factory=list)
    doubt: bool = False
    sending: bool = False


class EventWriter:
    """Buffers the events of one stream, and appends them in batches. It is safe for threads.

    Create it with `Client.event_writer`. It retries temporary failures under the same id until it is closed, so it
    stores no event twice. Each event is either stored or reported. It is closed when the program exits. After a fork,
    the child's writer is empty, and the parent's delivers what was buffered.
    """

    def __init__(
        self,
        appender: Appender,
        stream: str,
        when_full: Literal["block", "drop"],
        max_delay: float,
        batch_bytes: int,
        buffer_bytes: int,
        on_undelivered: Callable[[UndeliveredError], object] | None,
        on_warning: Callable[[str], object] | None,
    ) -> None:
        if when_full not in ("block", "drop"):
            raise ValueError(f'when_full={when_full!r}: expected "block" or "drop"')
        if not (0 <= max_delay <= threading.TIMEOUT_MAX and 0 < batch_bytes <= _MAX_BATCH_BYTES and buffer_bytes > 0):
            raise ValueError(f"expected max_delay >= 0, buffer_bytes > 0, and batch_bytes of 1 to {_MAX_BATCH_BYTES}")
        self._appender, self._stream, self._blocks = appender, check_stream(stream), when_full == "block"
        self._max_delay, self._buffer_bytes = max_delay, buffer_bytes
        self._batch_bytes = min(batch_bytes, (buffer_bytes + 1) // 2)  # the next can gather while one is in flight
        self._callbacks = on_undelivered, on_warning
        self._closed = False
        self._reset()
        self._start()
        _writers.add(self)

    def _reset(self) -> None:
        self._reports = Reporter(self._stream, *self._callbacks)
        self._changed = threading.Condition()  # it guards all that follows
        self._thread: threading.Thread | None = None
        self._queue: deque[tuple[Event, float]] = deque()  # each with the time at which it is due
        self._delivery: _Delivery | None = None
        self._queued = self._buffered = 0  # the weight of the queue; of that and the batch in flight
        self._blocked = 0  # calls that wait for space
        self._accepted = self._urgent = self._settled = 0  # events; those up to urgent do not wait for the delay
        self._lost = self._rejected = 0  # events that were given up after they were accepted, and before
        self._last: UndeliveredError | None = None
        self._unknown = self._abandoned = self._reporting = False

    def _start(self) -> None:
        thread = threading.Thread(target=self._run, name=f"graven-events-{self._stream}", daemon=True)
        thread.start()
        self._thread = thread
        if util := sys.modules.get("multiprocessing.util"):  # its processes end without atexit
            process = sys.modules["multiprocessing.process"]
            if process.parent_process():
                util.Finalize(None, self._close_quietly, exitpriority=0)

    def __enter__(self) -> EventWriter:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def write(self, event: object, timeout: float | None = None) -> None:
        """Buffer a line or a dict; see `Client.append_events`. A dict without a time gets that of this call.

        An event that is invalid, or finds no space, is reported and raises UndeliveredError. With "block", `timeout`
        bounds the wait for space, in seconds.
        """
        if inside.writer:
            raise RuntimeError("the callbacks of a writer and of its client must not write events")
        try:
            encoded = encode(event)._replace(at=time.time_ns())
        except (TypeError, ValueError) as error:
            raise self._reject(Event(b""), error) from error
        self._put(encoded, timeout)

    def _put(self, event: Event, timeout: float | None) -> None:
        try:
            self._enqueue(event.check(), timeout)
        except (BufferError, RuntimeError, ValueError) as error:
            raise self._reject(event, error) from error

    def _enqueue(self, event: Event, timeout: float | None) -> None:
        weight = _weight(event)

        def has_space() -> bool:
            return self._closed or not self._buffered or self._buffered + weight <= self._buffer_bytes

        with self._changed:
            if self._blocks and not has_space():
                self._blocked += 1
                self._changed.notify_all()
                try:
                    self._changed.wait_for(has_space, timeout)
                finally:
                    self._blocked -= 1
            if self._closed:
                raise ValueError("the writer is closed")
            if not has_space():
                raise BufferError("the buffer is full")
            if not self._thread:
                self._start()
            self._queue.append((event, time.monotonic() + self._max_delay))
            self._queued += weight
            self._buffered += weight
            self._accepted += 1
            if len(self._queue) == 1 or self._has_full_batch():
                self._changed.notify_all()

    def _has_full_batch(self) -> bool:
        return self._queued >= self._batch_bytes or len(self._queue) >= _BATCH_EVENTS

    def _describe(self, lines: list[bytes], cause: Exception, unknown: bool) -> UndeliveredError:
        fate = "may or may not be stored" if unknown else "were not stored"
        report = UndeliveredError(f"stream {self._stream!r}: events that {fate}: {len(lines)}: {cause}")
        report.lines, report.unknown, report.__cause__ = tuple(lines), unknown, cause
        return report

    def _reject(self, event: Event, cause: Exception) -> UndeliveredError:
        report = self._describe([event.text], cause, False)
        with self._changed:
            self._rejected += 1
            self._last = report
        self._reports.undelivered(report, dropped=isinstance(cause, BufferError))
        return report

    def _give_up(self, events: list[Event], cause: Exception, unknown: bool) -> None:
        """Report accepted events. Their lines have the time at which they were written, so they can be sent again."""
        batch = Batch(Rules(3), time.time_ns())
        report = self._describe([event.line(batch).text for event in events], cause, unknown)
        with self._changed:
            self._lost += len(events)
            self._last, self._unknown = report, self._unknown or unknown
        self._reports.undelivered(report)

    def _raise_losses(self, count: int) -> None:
        if count and self._last:
            error = UndeliveredError(f"events that were not delivered: {count}; the last report: {self._last}")
            error.unknown = self._unknown
            raise error from self._last.__cause__

    def flush(self, timeout: float | None = DEFAULT_TIMEOUT) -> None:
        """Send the buffered events, and return only if every event that the writer has accepted before is stored.

        So after one was given up, it always raises UndeliveredError. After `timeout` seconds it raises TimeoutError,
        and the writer keeps trying.
        """
        with self._changed:
            target = self._urgent = self._accepted
            self._changed.notify_all()
            if not self._changed.wait_for(lambda: self._settled >= target, 0 if inside.writer else timeout):
                raise TimeoutError(f"stream {self._stream!r}: events that are not stored yet: {target - self._settled}")
            self._raise_losses(self._lost)

    def close(self, timeout: float | None = DEFAULT_TIMEOUT) -> None:
        """Send the buffered events, and stop. Those that are not stored after `timeout` seconds are reported.

        It raises UndeliveredError if any event was not delivered, also a dropped or invalid one.
        """
        with self._changed:
            self._closed = True
            self._changed.notify_all()
            self._changed.wait_for(lambda: self._settled == self._accepted, timeout)
            # A request cannot be interrupted. The thread ends after it, and finds its events taken away.
            self._abandoned = True
            delivery, self._delivery = self._delivery, None
            unknown = bool(delivery and (delivery.doubt or delivery.sending))
            queued = [event for event, _ in self._queue]
            self._queue.clear()
            self._changed.notify_all()
        late = TimeoutError("the writer was closed before they were stored")
        if delivery:
            for events, cause in [*delivery.held, *((part, late) for part in delivery.parts)]:
                self._give_up(events, cause, unknown)
        if queued:
            self._give_up(queued, late, False)
        self._reports.flush()
        with self._changed:
            self._changed.wait_for(lambda: not self._reporting or inside.writer)
            if delivery or queued:
                self._settled = self._accepted
                self._changed.notify_all()
            self._raise_losses(self._lost + self._rejected)

    def _close_quietly(self) -> None:
        try:
            self.close()
        except UndeliveredError:  # each loss was reported
            pass

    def _run(self) -> None:
        inside.writer = True
        while delivery := self._next():
            self._deliver(delivery)
            self._reports.flush()
            with self._changed:
                if self._delivery is delivery:
                    self._delivery = None
                    self._buffered -= delivery.weight
                    self._settled += delivery.count
                    self._changed.notify_all()

    def _next(self) -> _Delivery | None:
        """Wait until a batch is due. Return None once the writer is closed and empty."""
        with self._changed:
            while self._queue or not self._closed:
                left = self._queue[0][1] - time.monotonic() if self._queue else None
                awaited = self._closed or self._blocked or self._settled < self._urgent
                if left is not None and (left <= 0 or awaited or self._has_full_batch()):
                    return self._cut()
                self._changed.wait(left)
        return None

    def _cut(self) -> _Delivery:
        events = [self._queue.popleft()[0]]
        weight = _weight(events[0])
        while self._queue and len(events) < _BATCH_EVENTS and weight + _weight(self._queue[0][0]) <= self._batch_bytes:
            events.append(self._queue.popleft()[0])
            weight += _weight(events[-1])
        self._queued -= weight
        self._delivery = _Delivery(deque([events]), len(events), weight)
        return self._delivery

    def _deliver(self, delivery: _Delivery) -> None:
        call = Call(self._stream, [], new_id(), time.time_ns())
        while delivery.parts:
            call.events = delivery.parts[0]
            failure = self._retry(delivery, call)
            with self._changed:
                if self._abandoned:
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
            for events, cause in held:
                self._give_up(events, cause, delivery.doubt)
            with self._changed:
                self._reporting = False
                self._changed.notify_all()
            call = Call(self._stream, [], new_id(), time.time_ns())

    def _retry(self, delivery: _Delivery, call: Call) -> Exception | None:
        """Repeat the same request until it succeeds, fails for good, or the writer is abandoned."""
        pause = _FIRST_PAUSE
        while True:
            with self._changed:
                if self._abandoned:
                    return None
                delivery.sending = True
            try:
                self._reports.filed(self._appender.append(call).warnings)
                return None
            except Exception as error:  # also that of a token function, which must not end the thread
                with self._changed:
                    # Nobody else has this id, so an earlier attempt has used it.
                    delivery.doubt = delivery.doubt or call.unknown or isinstance(error, UsedIdError)
                    delivery.sending = False
                if not _may_end(error):
                    return error
                self._reports.retrying(error)
            with self._changed:
                self._changed.wait_for(lambda: self._abandoned, pause)
            pause = min(2 * pause, _LONGEST_PAUSE)


_writers: weakref.WeakSet[EventWriter] = weakref.WeakSet()


@atexit.register
def _close_all() -> None:
    for writer in list(_writers):
        writer._close_quietly()


def _after_fork() -> None:
    for writer in list(_writers):
        writer._appender.after_fork()
        writer._reset()  # its thread starts with its first event


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)
