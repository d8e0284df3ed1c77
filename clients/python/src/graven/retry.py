"""Decides whether, and when, to repeat a request that failed."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from typing import TypeVar

from .errors import AccessError, GravenError, ServerError, TransportError, UnavailableError

T = TypeVar("T")

_thread = threading.local()


def repeats() -> int:
    """Count this thread's repeated requests. The refusal of one does not show that its first attempt had no effect."""
    return getattr(_thread, "repeats", 0)


def note_repeat() -> None:
    _thread.repeats = repeats() + 1


def is_temporary(error: GravenError) -> bool:
    return isinstance(error, UnavailableError) or isinstance(error, TransportError) and error.retryable


class Attempts:
    """Consecutive failures of one operation. It gives up `patience` seconds after the first of them.

    Before that time starts, each of `other_urls` gets an attempt. So does a new token, if the token is `renewable`.
    """

    def __init__(self, patience: float, other_urls: int, renewable: bool) -> None:
        self._patience, self._other_urls, self._renewable = patience, other_urls, renewable
        self._since = 0.0
        self.progressed()

    def progressed(self) -> None:
        self._failures = -self._other_urls
        self._may_renew = self._renewable

    def wait(self, error: GravenError) -> bool:
        """Wait before the next attempt, or return False at once if there is no time for one."""
        note_repeat()
        self._failures += 1
        if self._failures <= 0:
            return True
        if self._failures == 1:
            self._since = time.monotonic()
        pause = min(0.05 * self._failures**2, 2)
        if isinstance(error, ServerError):
            pause = max(pause, min(error.retry_after, 10))
        if time.monotonic() - self._since + pause > self._patience:
            return False
        time.sleep(pause)
        return True

    def again(self, error: GravenError) -> bool:
        if isinstance(error, AccessError) and self._may_renew:
            self._may_renew = False
            return True
        return is_temporary(error) and self.wait(error)

    def run(self, attempt: Callable[[], T]) -> T:
        while True:
            try:
                return attempt()
            except GravenError as error:
                if not self.again(error):
                    raise
