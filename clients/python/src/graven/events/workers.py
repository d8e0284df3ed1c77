"""Tells whether this process is a worker, which its parent may end without notice."""

from __future__ import annotations

import os
import sys
from contextlib import suppress

_PF_FORKNOEXEC = 0x40  # in the ninth field of /proc/PID/stat: the process was forked, and has not called exec


def _was_forked() -> bool:
    """Find a fork that came before the import of this module. Only Linux shows it."""
    with suppress(OSError, ValueError, IndexError), open("/proc/self/stat", "rb") as stat:
        return bool(int(stat.read().rpartition(b")")[2].split()[6]) & _PF_FORKNOEXEC)
    return False


_MAIN_PROCESS = None if _was_forked() else os.getpid()


def is_worker() -> bool:
    if os.getpid() != _MAIN_PROCESS or "uwsgi" in sys.modules or "gunicorn.arbiter" in sys.modules:
        return True
    # A spawned process has no parent_process until it has imported the program.
    process = sys.modules.get("multiprocessing.process")
    return bool(process and (process.parent_process() or getattr(process.current_process(), "_inheriting", False)))
