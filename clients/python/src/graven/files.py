"""Durable files, and locks between processes."""

from __future__ import annotations

import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

_BINARY = getattr(os, "O_BINARY", 0)

if sys.platform == "win32":
    import msvcrt

    def _lock(descriptor: int) -> None:
        msvcrt.locking(descriptor, msvcrt.LK_LOCK, 1)

    def _unlock(descriptor: int) -> None:
        msvcrt.locking(descriptor, msvcrt.LK_UNLCK, 1)

    def _sync_folder(folder: Path) -> None:
        """Windows cannot open a folder to sync it."""

else:
    import fcntl

    def _lock(descriptor: int) -> None:
        fcntl.flock(descriptor, fcntl.LOCK_EX)

    def _unlock(descriptor: int) -> None:
        fcntl.flock(descriptor, fcntl.LOCK_UN)  # closing would not release it if a forked child has a copy

    def _sync_folder(folder: Path) -> None:
        descriptor = os.open(folder, os.O_RDONLY)
        try:
            os.fsync(descriptor)
        finally:
            os.close(descriptor)


@contextmanager
def locked(path: str) -> Iterator[None]:
    """Hold the lock that the Go client takes too. The operating system releases it if the process dies."""
    descriptor = os.open(path, os.O_CREAT | os.O_RDWR, 0o600)
    try:
        _lock(descriptor)
        try:
            yield
        finally:
            _unlock(descriptor)
    finally:
        os.close(descriptor)


def make_folder(folder: Path) -> None:
    """Create a private folder and its parents, durably."""
    if not folder.is_dir():
        make_folder(folder.parent)
        folder.mkdir(0o700, exist_ok=True)
        _sync_folder(folder.parent)


def _create_beside(path: Path, data: bytes, synced: bool) -> str:
    name = f"{path}.{os.urandom(8).hex()}"
    descriptor = os.open(name, os.O_CREAT | os.O_EXCL | os.O_WRONLY | _BINARY, 0o600)
    try:
        try:
            while data:
                data = data[os.write(descriptor, data) :]
            if synced:
                os.fsync(descriptor)
        finally:
            os.close(descriptor)
    except BaseException:
        _discard(name)
        raise
    return name


def _discard(name: str) -> None:
    with suppress(OSError):
        os.unlink(name)


def probe(path: Path) -> None:
    """Raise OSError if there is no permission or no disk space to replace a file."""
    os.unlink(_create_beside(path, b"\n", False))


def replace(path: Path, data: bytes, synced: bool = True) -> None:
    """Replace a file. After a crash it has either the old or the new content; without `synced`, only of the process."""
    temporary = _create_beside(path, data, synced)
    try:
        os.replace(temporary, path)
    except BaseException:
        _discard(temporary)
        raise
    if synced:
        _sync_folder(path.parent)


def read(path: Path, limit: int) -> bytes | None:
    """Return at most one byte more than the limit, or None if there is no such file."""
    try:
        descriptor = os.open(path, os.O_RDONLY | _BINARY)
    except FileNotFoundError:
        return None
    try:
        data = b""
        while part := os.read(descriptor, min(limit + 1 - len(data), max(len(data), 4096))):
            data += part
        return data
    finally:
        os.close(descriptor)
