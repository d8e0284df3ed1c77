"""A value on its way into a transaction. It can be read again, because uploads resume and receipts are checked."""

from __future__ import annotations

import io
import os
import tempfile
import weakref
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from itertools import chain
from typing import IO, TYPE_CHECKING, cast

from .errors import GravenError
from .verify.encryption import StoredHash, ValueKey

if TYPE_CHECKING:
    Value = bytes | bytearray | memoryview | str | os.PathLike[str] | IO[bytes] | Iterable[bytes]

MAX_INLINE = 256 << 10
_PART = 1 << 20


def _parts_of(source: IO[bytes] | Iterable[bytes]) -> Iterator[bytes]:
    if hasattr(source, "read"):
        source = iter(partial(source.read, _PART), b"")
    elif not isinstance(source, Iterator):  # a dict or a list is more likely meant as JSON
        raise TypeError(f"a value must be bytes, str, a Path, a file or an iterator, not {type(source).__name__}")
    for part in source:
        if not isinstance(part, (bytes, bytearray, memoryview)):
            raise TypeError(f"the value gave {type(part).__name__} instead of bytes; open a file with mode 'rb'")
        yield bytes(part)


_drained: weakref.WeakSet[object] = weakref.WeakSet()


def _was_drained(source: object) -> bool:
    """Tell a source that gave nothing because it was read before from one that is empty."""
    with suppress(AttributeError, OSError):
        return cast("IO[bytes]", source).tell() > 0
    return source in _drained


def _can_reread(source: object) -> bool:
    """Exclude pipes, the files of /proc, which have no size, and members of archives, in which seeking is slow."""
    raw = getattr(source, "raw", None)
    return isinstance(source, io.BytesIO) or isinstance(raw, io.FileIO) and os.fstat(raw.fileno()).st_size > MAX_INLINE


def _fingerprint(file: IO[bytes]) -> tuple[int, int, int] | None:
    try:
        status = os.fstat(file.fileno())
    except OSError:
        return None
    return status.st_ino, status.st_size, status.st_mtime_ns


class Content:
    """A value of known size. A short one is in `inline`.

    A long one stays in its file if that is named by a path, or if `borrow` says that the caller keeps it open.
    Any other is copied to a temporary file.
    """

    def __init__(self, value: Value, borrow: bool = False) -> None:
        self.inline: bytes | None = None
        self._file: IO[bytes] = io.BytesIO()
        self._path: str | None = None
        self._start = 0
        if isinstance(value, (str, bytes, bytearray, memoryview)):
            data = value.encode() if isinstance(value, str) else bytes(value)
            if len(data) <= MAX_INLINE:
                self.inline, self.size = data, len(data)
            else:
                self._take(io.BytesIO(data), borrow=True)
        elif isinstance(value, os.PathLike):
            with open(value, "rb") as file:
                self._path = os.path.abspath(value) if _can_reread(file) else None
                self._take(file, borrow=True)
        else:
            self._take(value, borrow)

    def _take(self, source: IO[bytes] | Iterable[bytes], borrow: bool) -> None:
        file = cast("IO[bytes]", source)
        keep = borrow and _can_reread(source)
        if keep:
            self._start, self._fingerprint = file.tell(), _fingerprint(file)
        parts, head = _parts_of(source), b""
        while len(head) <= MAX_INLINE:
            part = next(parts, None)
            if part is None:
                if not head and _was_drained(source):
                    raise ValueError("the value was already read to its end; rewind it, or open it again")
                self.inline, self.size = head, len(head)
                return
            head += part
            with suppress(TypeError):  # some iterators allow no weak reference
                _drained.add(source)
        if not keep:
            file = tempfile.TemporaryFile()
            weakref.finalize(self, file.close)
            file.writelines(chain([head], parts))
            file.flush()
            self._fingerprint = _fingerprint(file)
        self._file, self.size = file, file.seek(0, os.SEEK_END) - self._start

    @contextmanager
    def _opened(self) -> Iterator[IO[bytes]]:
        if self._path is None:
            yield self._file
        else:
            with open(self._path, "rb") as file:
                yield file

    def read(self, offset: int, most: int) -> bytes:
        size = min(most, self.size - offset)
        if self.inline is not None:
            return self.inline[offset : offset + size]
        with self._opened() as file:
            file.seek(self._start + offset)
            data = file.read(size)
            file.seek(0, os.SEEK_END)  # so that a caller who passes the file again does not store only its rest
            # Otherwise the ledger could get a mixture of two states that the file never had.
            if len(data) != size or _fingerprint(file) != self._fingerprint:
                raise GravenError(f"{self._path or 'the file of a value'} changed while it was read; try again")
        return data

    def stored_id(self, key: ValueKey | None = None) -> str:
        """Return the id of the value, or of its ciphertext under a key."""
        digest = StoredHash(key)
        for offset in range(0, self.size, _PART):
            digest.update(self.read(offset, _PART))
        return digest.id
