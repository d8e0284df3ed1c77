"""Downloads values of any size, checks them against their proven ids, and resumes after a broken connection."""

from __future__ import annotations

import io
from collections.abc import Generator
from contextlib import closing
from typing import TYPE_CHECKING
from urllib.parse import quote

from .erasure import check_erasure
from .errors import GravenError, ServerError, TransportError, UnverifiedError, VerificationError
from .session import Plaintext, Session
from .shared import is_shared
from .trust import must_exist
from .verify import KeyResult, Version, subjects
from .verify.encryption import StoredHash, ValueKey, key_for

if TYPE_CHECKING:
    from _typeshed import WriteableBuffer


class Download:
    """The plaintext that a proven op wrote. It is named by its key, or by `number`, the op's place in its record."""

    def __init__(self, session: Session, version: Version, number: int | None = None) -> None:
        self._session, self._version = session, version
        vault = session.transport.vault
        if number is None:
            self._path = f"/values/{vault}?key={quote(version.key, safe='')}&seq={version.seq}"
        else:
            self._path = f"/records/{vault}/{version.seq}/{number}"
        self._received = 0
        self._hash = StoredHash()
        self.key: ValueKey | None = None

    def parts(self) -> Generator[bytes, None, None]:
        """Yield the value in parts. The last part comes only if the whole value has the proven id."""
        return self._opened() if is_shared(self._version.op) else self._streamed()

    def _opened(self) -> Generator[bytes, None, None]:
        """Read a shared batch, whose key has one version. Only the answer to a proof has the keys of its lines."""
        proven = self._session.prove(subjects.past(self._version.key, None), KeyResult, values=True)
        value = proven.value_of(self._version.op)
        if not value:
            with closing(self._streamed()) as sealed:
                next(sealed, None)  # it raises if the whole batch is erased, or a key is missing
            raise VerificationError("the server can read a shared batch, but gives no plaintext that has its hash")
        self.key = value.key
        yield value.data

    def _streamed(self) -> Generator[bytes, None, None]:
        version, attempts = self._version, self._session.transport.attempts()
        while self._received < version.size or version.op.enc and not self.key:
            try:
                for part in self._request():
                    attempts.progressed()
                    yield part
            except GravenError as error:
                if isinstance(error, ServerError) and error.reason in ("erased", "lost"):
                    raise check_erasure(self._session, error, version.seq, version.op) from None
                if not attempts.again(error):
                    raise
        self._hash.check(version.id)

    def _request(self) -> Generator[bytes, None, None]:
        version, size = self._version, self._version.size
        headers = {"Prefer": "graven-moves"} | ({"Range": f"bytes={self._received}-"} if size else {})
        with must_exist(), self._session.transport.request("GET", self._path, headers=headers) as response:
            if self._received and response.status != 206:
                raise UnverifiedError(f"the server sent the whole value, not the bytes from {self._received} on")
            if not self._received:
                self.key = key_for(version.op.enc, response.header("Graven-Value-Key"))
                self._hash = StoredHash(self.key)
            while self._received < size:
                part = response.read_some(size - self._received)
                if not part:
                    raise TransportError(f"the value ended after {self._received} of {size} bytes")
                self._hash.update(part)
                self._received += len(part)
                if self._received == size:
                    self._hash.check(version.id)
                yield part

    def whole(self) -> Plaintext:
        return Plaintext(b"".join(self.parts()), self.key)

    def stream(self) -> io.BufferedReader:
        return io.BufferedReader(_RawStream(self.parts()))


class _RawStream(io.RawIOBase):
    def __init__(self, parts: Generator[bytes, None, None]) -> None:
        self._parts = parts
        self._pending = memoryview(b"")
        self._failure: BaseException | None = None

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: WriteableBuffer, /) -> int:
        if self._failure:  # a generator that has failed looks like one that has ended
            raise self._failure
        try:
            self._pending = self._pending or memoryview(next(self._parts, b""))
        except BaseException as error:
            self._failure = error
            raise
        target = memoryview(buffer).cast("B")
        size = min(len(target), len(self._pending))
        target[:size], self._pending = self._pending[:size], self._pending[size:]
        return size

    def close(self) -> None:
        self._parts.close()
        super().close()
