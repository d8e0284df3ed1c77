"""A writer of events, which batches them."""

from __future__ import annotations

import atexit
import logging  # noqa: F401 (its exit hook then runs after ours, and does not wait a second time)
import os
import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Literal

from ..errors import UndeliveredError
from ..locks import holds_a_lock
from .append import Appender
from .batches import check_stream
from .encoding import Event, encode
from .reports import Reporter, inside
from .sender import Limits, Sender
from .workers import is_worker

_MAX_BATCH_BYTES = 4 << 20
# Of writes that interrupt each other, only the outer ones wait. Otherwise a timer whose handler logs, and which is
# faster than a commit, would never let the program continue. On a busy machine, such a timer also interrupts several
# writes that do not wait. Much deeper ones are a recursion, and fail.
_MAX_WAITING_CALLS, _MAX_CALLS = 3, 32
DEFAULT_TIMEOUT = 10.0


class EventWriter:
    """Buffers the events of one stream, and appends them in batches. It is safe for threads and signal handlers.

    Create it with `Client.event_writer`. It retries temporary failures under the same id until it is closed, so it
    stores no event twice. Each event is either stored or reported. It is closed when the program exits.

    A worker can be ended without notice, so there a write returns only when its event is stored. Workers are forked
    processes, and those of multiprocessing, uWSGI and gunicorn. After a fork, the parent delivers what was buffered.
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
        # The next batch can gather while one is in flight.
        self._limits = Limits(max_delay, min(batch_bytes, (buffer_bytes + 1) // 2), buffer_bytes)
        self._callbacks = on_undelivered, on_warning
        self._closed = False
        self._senders: dict[int, Sender] = {}  # by process id, because uWSGI forks without running Python's hooks
        if not is_worker():  # Python starts no thread once the program is exiting
            self._sender().start()
        _writers.add(self)

    def _sender(self) -> Sender:
        if sender := self._senders.get(os.getpid()):
            return sender
        sender = Sender(self._appender, self._stream, self._limits, Reporter(self._stream, *self._callbacks))
        if is_worker() and (util := sys.modules.get("multiprocessing.util")):  # its processes end without atexit
            util.Finalize(None, sender.drain, (DEFAULT_TIMEOUT,), exitpriority=0)
        return self._senders.setdefault(os.getpid(), sender)

    def __enter__(self) -> EventWriter:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def write(self, event: object, timeout: float | None = None) -> None:
        """Buffer a line or a dict; see `Client.append_events`. A dict without a time gets that of this call.

        An event that is invalid, or finds no space, is reported and raises UndeliveredError. With "block", `timeout`
        bounds the wait for space, in seconds. In a worker, it also bounds the wait for the event to be stored, which
        otherwise ends after 10 seconds. The error then has `unknown` set, and the writer keeps trying.
        """
        if inside.writer:
            raise RuntimeError("the callbacks of a writer and of its client must not write events")
        self._put(lambda: encode(event)._replace(at=time.time_ns()), is_worker(), timeout)

    def _put(self, make: Callable[[], Event], wait: bool, timeout: float | None) -> None:
        sender, event, calls = self._sender(), Event(b""), inside.calls
        if wait and timeout is None:
            timeout = DEFAULT_TIMEOUT
        # The thread needs the client's locks, so a signal handler that has interrupted their holder cannot wait for it.
        may_wait = calls < _MAX_WAITING_CALLS and not holds_a_lock()
        try:
            inside.calls = calls + 1
            try:
                if calls == _MAX_CALLS:
                    raise RecursionError("writing an event writes further events")
                event = make()
                self._admit(sender, event.check(), may_wait, timeout)
            except (BufferError, RuntimeError, TypeError, ValueError) as error:
                raise sender.reject(event, error) from error
            entry = sender.put(event, urgent=wait)
            if not (wait or self._closed) or not may_wait:  # a concurrent close may have missed the event
                return
            sender.wait_until(lambda: entry.settled or sender.abandoned, timeout)
        finally:
            inside.calls = calls
        if entry.loss:
            raise sender.describe([event.text], entry.loss.__cause__ or entry.loss, entry.loss.unknown)
        if not entry.settled:
            late = "the writer was closed" if sender.abandoned else f"the vault has not confirmed it in {timeout} s"
            raise sender.describe([event.text], TimeoutError(late), True)

    def _admit(self, sender: Sender, event: Event, may_wait: bool, timeout: float | None) -> None:
        def ready() -> bool:
            return self._closed or sender.has_space(event)

        # A write that cannot wait for space exceeds the bound.
        fits = ready() or self._blocks and (not may_wait or sender.wait_until(ready, timeout))
        if self._closed:
            raise ValueError("the writer is closed")
        if not fits:
            raise BufferError("the buffer is full")
        sender.start()

    def flush(self, timeout: float | None = DEFAULT_TIMEOUT) -> None:
        """Send the buffered events, and return only if every event that the writer has accepted before is stored.

        So after one was given up, it always raises UndeliveredError. After `timeout` seconds it raises TimeoutError,
        and the writer keeps trying.
        """
        sender = self._sender()
        if not sender.drain(0 if inside.writer else timeout):
            raise TimeoutError(f"stream {self._stream!r}: some events are not stored yet")
        sender.raise_losses(also_rejected=False)

    def close(self, timeout: float | None = DEFAULT_TIMEOUT) -> None:
        """Send the buffered events, and stop. Those that are not stored after `timeout` seconds are reported.

        It raises UndeliveredError if any event was not delivered, also a dropped or invalid one.
        """
        sender, self._closed = self._sender(), True
        sender.drain(timeout)
        sender.abandon()
        _writers.discard(self)
        sender.raise_losses(also_rejected=True)

    def _close_quietly(self) -> None:
        with suppress(UndeliveredError):  # each loss was reported
            self.close()


_writers: set[EventWriter] = set()  # those that are open


@atexit.register
def _close_all() -> None:
    for writer in list(_writers):
        writer._close_quietly()


def _forget_senders() -> None:
    """A child may get the process id of an ancestor that has ended."""
    for writer in _writers:
        writer._senders.clear()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_forget_senders)
