"""Locks that are safe after a fork, and that a signal handler can ask about."""

from __future__ import annotations

import os
import threading
import weakref
from contextlib import AbstractContextManager
from typing import Any


class _Used(threading.local):
    def __init__(self) -> None:
        self.locks: weakref.WeakSet[Any] = weakref.WeakSet()


_used = _Used()


class ProcessLock:
    """Calling it returns the reentrant lock of this process.

    A forked process needs its own, because another thread of the parent may have held the old one. It goes by the
    process id, since a server such as uWSGI forks without running Python's hooks.
    """

    def __init__(self) -> None:
        self._locks: dict[int, AbstractContextManager[bool]] = {}

    def __call__(self) -> AbstractContextManager[bool]:
        lock = self._locks.get(os.getpid()) or self._locks.setdefault(os.getpid(), threading.RLock())
        _used.locks.add(lock)
        return lock


def holds_a_lock() -> bool:
    """Report whether this thread holds a ProcessLock, as it may if a signal handler has interrupted the client."""
    return any(lock._is_owned() for lock in list(_used.locks))
