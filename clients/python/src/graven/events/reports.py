"""Tells a program, or else standard error, what its writer of events could not do. It never uses `logging`."""

from __future__ import annotations

import re
import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from typing import TypeVar

from ..errors import UndeliveredError
from ..locks import ProcessLock
from ..messages import printable

T = TypeVar("T")

_MAX_WARNINGS = 64  # kinds that a writer remembers; a server can send any


class _Inside(threading.local):
    writer = False  # this thread is working for a writer, so a new event could recurse or wait for itself
    calls = 0  # the writes in progress; a signal handler or the __str__ of a logged value can begin another


inside = _Inside()


def say(text: str) -> None:
    with suppress(AttributeError, OSError, RuntimeError, ValueError):  # there is no usable standard error
        sys.stderr.write(f"graven: {printable(text)}\n")
        sys.stderr.flush()


class Reporter:
    def __init__(
        self,
        stream: str,
        on_undelivered: Callable[[UndeliveredError], object] | None,
        on_warning: Callable[[str], object] | None,
    ) -> None:
        self._stream, self._on_undelivered, self._on_warning = stream, on_undelivered, on_warning
        self._lock = ProcessLock()
        self._warned: set[str] = set()
        self._next_retry = self._next_drop = 0.0
        self._dropped = 0  # events that standard error has not been told of

    def _call(self, function: Callable[[T], object] | None, argument: T) -> bool:
        """Report whether the program has taken a report."""
        if function is None:
            return False
        before, inside.writer = inside.writer, True
        try:
            function(argument)
        except Exception as error:
            say(f"stream {self._stream!r}: a callback of the writer raised {error!r}")
            return False
        finally:
            inside.writer = before
        return True

    def undelivered(self, report: UndeliveredError, dropped: bool = False) -> None:
        with self._lock():
            if self._call(self._on_undelivered, report):
                return
            if not dropped:
                say(str(report))  # without the events, which may have personal data
                return
            self._dropped += len(report.lines)
            if time.monotonic() >= self._next_drop:  # a line for each dropped event would flood the output
                self.flush()

    def flush(self) -> None:
        with self._lock():
            if self._dropped:
                say(f"stream {self._stream!r}: events that were not stored: {self._dropped}: the buffer is full")
                self._dropped, self._next_drop = 0, time.monotonic() + 1

    def _warn(self, text: str) -> None:
        text = f"stream {self._stream!r}: {text}"
        if not self._call(self._on_warning, text):
            say("warning: " + text)

    def retrying(self, cause: Exception) -> None:
        with self._lock():
            self.flush()
            if time.monotonic() >= self._next_retry:
                self._next_retry = time.monotonic() + 60
                self._warn(f"events are waiting, and will be sent again: {cause}")

    def filed(self, warnings: tuple[str, ...]) -> None:
        """Pass on the warnings that differ from earlier ones in more than their numbers."""
        with self._lock():
            for text in warnings:
                kind = re.sub("[0-9]", "", text)
                if kind not in self._warned and len(self._warned) < _MAX_WARNINGS:
                    self._warned.add(kind)
                    self._warn(text)
