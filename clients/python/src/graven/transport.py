"""HTTP requests to a server. Redirects are never followed, because they would take the token elsewhere."""

from __future__ import annotations

import http.client
import ipaddress
import json
import os
import re
import socket
import ssl
import weakref
from collections.abc import Callable, Generator, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from typing import Any
from urllib.parse import quote, urlsplit

from .errors import ServerError, TransportError, UnavailableError, UnverifiedError, VerificationError
from .locks import ProcessLock
from .messages import Message, parse_refusal, refusal
from .retry import Attempts, note_repeat
from .verify.prooffile import MAX_FILE

_SERVICE = "/graven.v1.LedgerService/"
_MAX_ERROR = 64 << 10
_MAX_IDLE_CONNECTIONS = 16
_MAX_JOINED = 64 << 10
_END_OF_STREAM = 2
_JSON = json.JSONEncoder(separators=(",", ":"))
_NETWORK_ERRORS = OSError, http.client.HTTPException, ValueError  # http.client lets ValueError escape for chunks


def _broken(url: str, cause: Exception) -> TransportError:
    untrusted = isinstance(cause, ssl.SSLCertVerificationError)
    advice = "; pass the certificate of its authority as ca_file" if untrusted else ""
    error = TransportError(f"the connection to {url} failed: {cause!r}{advice}")
    error.retryable = not isinstance(cause, ssl.SSLError) or isinstance(cause, ssl.SSLEOFError)
    return error


class TooLargeError(UnverifiedError):
    """An answer exceeds the limit of its request."""


def _too_large(limit: int) -> TooLargeError:
    return TooLargeError(f"the answer is larger than {limit} bytes, this client's limit; ask for less at a time")


class Response:
    """A response whose body has not been read yet."""

    def __init__(self, raw: http.client.HTTPResponse, url: str) -> None:
        self._raw, self.url = raw, url
        self.status = raw.status
        self.complete = raw.length == 0

    def header(self, name: str) -> str:
        return self._raw.getheader(name, "")

    def read_some(self, most: int) -> bytes:
        """Return at least one byte, or nothing at the end of the body."""
        try:
            part = self._raw.read1(min(most, 1 << 20))
            if not part and self._raw.length:
                raise http.client.IncompleteRead(b"", self._raw.length)
        except _NETWORK_ERRORS as cause:
            raise _broken(self.url, cause) from cause
        self.complete = not part or self._raw.length == 0
        return part

    def read(self, most: int) -> bytes:
        """Return fewer than `most` bytes only at the end of the body."""
        data = bytearray()
        while len(data) < most and (part := self.read_some(most - len(data))):
            data += part
        return bytes(data)

    def read_exactly(self, size: int) -> bytes:
        data = self.read(size)
        if len(data) < size:
            raise TransportError(f"{self.url} ended a stream early")
        return data

    def read_all(self, limit: int) -> bytes:
        data = self.read(limit + 1)
        if len(data) > limit:
            raise _too_large(limit)
        return data

    def refusal(self) -> ServerError:
        body = self.read(_MAX_ERROR)
        # Without a body from Graven the code is never not_found, which would be a claim about the vault.
        temporary = self.status in (429, 502, 503, 504)
        code = {401: "unauthenticated", 403: "permission_denied"}.get(self.status, "unknown")
        code = "unavailable" if temporary else code
        redirect = "redirects are not followed; use the URL of the server itself " if self.status < 400 else ""
        error = refusal(code, f"{self.url} answered {self.status}: {redirect}{body[:300].decode(errors='replace')}")
        if self.header("Content-Type").startswith("application/json"):
            with suppress(VerificationError):
                error = parse_refusal(Message.parse(body), code)
        error.status, error.kind = self.status, self.header("Graven-Error")
        error.refusals = tuple(re.findall("[a-z-]+", self.header("Graven-Refusal")))
        if error.kind == "the vault was removed":  # a refusal to serve, and no claim about a key or the log's size
            error.code = "removed"
        if re.fullmatch("[0-9]{1,9}", self.header("Retry-After")):
            error.retry_after = int(self.header("Retry-After"))
        return error


class _Connection(http.client.HTTPConnection):
    """Sends a short body together with its headers. http.client uses two packets, which wake the server twice."""

    _held: list[Any] | None = None

    def send(self, data: Any) -> None:
        if self._held is None:
            super().send(data)
        else:
            self._held.append(data)

    def ask(self, method: str, url: str, body: bytes, headers: Mapping[str, str]) -> None:
        held = self._held = [] if len(body) <= _MAX_JOINED else None
        try:
            self.request(method, url, body or None, headers)
        finally:
            self._held = None
        if held:
            self.send(b"".join(held))


class _TLSConnection(_Connection, http.client.HTTPSConnection):
    pass


def _close_all(connections: list[_Connection]) -> None:
    while connections:
        connections.pop().close()


def _is_local(host: str) -> bool:
    """Trust no name but localhost, because any other may resolve to another machine."""
    with suppress(ValueError):
        return ipaddress.ip_address(host).is_loopback
    return host == "localhost"


class Endpoint:
    """The connections to one URL. It is safe for threads. A forked process opens its own."""

    def __init__(self, url: str, tls: ssl.SSLContext | None, timeout: float) -> None:
        parts = urlsplit(url)
        if re.search(r",\s*https?://", url):
            raise ValueError("url has several URLs in one string; pass them as a list")
        if parts.username is not None:
            raise ValueError("the URL must not contain a user or a password; pass token= instead")
        if parts.scheme not in ("http", "https") or not parts.hostname or re.search(r"[?#\x00-\x20\x7f]", url):
            raise ValueError(f"url={url!r}: expected a URL such as http://localhost:7410, without a query")
        if tls and parts.scheme == "http":
            raise ValueError(f"url={url!r}: TLS settings require a URL that begins with https://")
        self.url = url.rstrip("/")
        self.exposed = parts.scheme == "http" and not _is_local(parts.hostname)
        self._tls = tls or (ssl.create_default_context() if parts.scheme == "https" else None)
        self._address = parts.hostname, parts.port or (443 if self._tls else 80)
        self._prefix = quote(parts.path.rstrip("/"), safe="/%")
        self._timeout = timeout
        self._lock = ProcessLock()
        self._idle: list[_Connection] = []
        self._process = os.getpid()
        weakref.finalize(self, _close_all, self._idle)

    def close(self) -> None:
        with self._lock():
            _close_all(self._idle)

    def _take_connection(self) -> _Connection:
        with self._lock():
            if self._process != os.getpid():  # the parent process still uses them
                self._process = os.getpid()
                _close_all(self._idle)
            if self._idle:
                return self._idle.pop()
        if self._tls:
            return _TLSConnection(*self._address, timeout=self._timeout, context=self._tls)
        return _Connection(*self._address, timeout=self._timeout)

    def _exchange(
        self, connection: _Connection, method: str, path: str, body: bytes, headers: Mapping[str, str]
    ) -> http.client.HTTPResponse:
        reused = connection.sock is not None
        try:
            if not reused:
                connection.connect()
            # A server that refuses a request may stop reading it. Its answer then says why.
            with suppress(BrokenPipeError, ConnectionResetError):
                connection.ask(method, self._prefix + path, body, headers)
            return connection.getresponse()
        except (ConnectionError, ssl.SSLEOFError, http.client.ResponseNotReady):
            if not reused:
                raise
        connection.close()  # the server closed it while it was idle, and every request here can be repeated
        note_repeat()
        return self._exchange(connection, method, path, body, headers)

    @contextmanager
    def request(self, method: str, path: str, body: bytes, headers: Mapping[str, str]) -> Iterator[Response]:
        """Send one request. A status of 300 or more is a ServerError."""
        connection, raw, response = self._take_connection(), None, None
        try:
            try:
                raw = self._exchange(connection, method, path, body, headers)
            except _NETWORK_ERRORS as cause:
                raise _broken(self.url, cause) from cause
            response = Response(raw, self.url)
            if response.status >= 300:
                raise response.refusal()
            if response.header("Content-Encoding") not in ("", "identity"):
                raise UnverifiedError("the answer is compressed, although the request did not allow that")
            yield response
        finally:
            if raw:
                raw.close()
            with self._lock():
                if response and response.complete and len(self._idle) < _MAX_IDLE_CONNECTIONS:
                    self._idle.append(connection)
                else:
                    connection.close()


def _check_token(token: object) -> str:
    if not isinstance(token, str):
        raise TypeError(f"the token must be a str, not {type(token).__name__}")
    token = token.lstrip("\ufeff").strip()  # it is often the content of a file
    if not re.fullmatch("[ -~]*", token):
        raise ValueError("the token has characters that no token has; pass only the token itself")
    return token


class Transport:
    """The requests to one vault. They go to one endpoint until that fails. It is safe for threads."""

    def __init__(
        self,
        endpoints: Sequence[Endpoint],
        vault: str,
        token: str | Callable[[], str],
        headers: Mapping[str, str],
        patience: float,
    ) -> None:
        if not endpoints:
            raise ValueError("url is empty: expected at least one URL")
        if not re.fullmatch("[a-z0-9][a-z0-9._-]{0,62}", vault):
            raise ValueError(f"vault={vault!r}: expected 1 to 63 of a-z, 0-9, '.', '_' and '-'")
        if re.search(r"[\x00-\x1f\x7f]", "".join(headers.values())):
            raise ValueError("purpose and case must not contain control characters")
        if token and (exposed := next((e.url for e in endpoints if e.exposed), None)):
            raise ValueError(
                f"url={exposed!r}: a token is not sent to another machine without TLS; "
                "use https://, or a tunnel on localhost"
            )
        self.vault, self._token, self._patience = vault, token, patience
        self._endpoints, self._current = endpoints, 0
        self._headers = {name: text.encode().decode("latin-1") for name, text in headers.items() if text}  # as UTF-8
        self._headers["User-Agent"] = "graven-python"
        if not callable(token):
            self._token = _check_token(token)

    def token(self) -> str:
        return _check_token(self._token()) if callable(self._token) else self._token

    def close(self) -> None:
        for endpoint in self._endpoints:
            endpoint.close()

    def attempts(self) -> Attempts:
        return Attempts(self._patience, len(self._endpoints) - 1, callable(self._token))

    @contextmanager
    def request(
        self, method: str, path: str, body: bytes = b"", headers: Mapping[str, str] | None = None
    ) -> Iterator[Response]:
        """Send one request. A status of 300 or more is a ServerError."""
        number, token = self._current, self.token()
        sent = {**self._headers, **(headers or {})} | ({"Authorization": f"Bearer {token}"} if token else {})
        try:
            with self._endpoints[number].request(method, path, body, sent) as response:
                yield response
        except (TransportError, UnavailableError) as error:
            idle = path.endswith("/Follow") and isinstance(error.__cause__, socket.timeout)
            if self._current == number and not idle:
                self._current = (number + 1) % len(self._endpoints)
            raise

    def handover(self) -> bytes:
        return self.fetch("GET", f"/log/{self.vault}/handover", MAX_FILE)

    def fetch(
        self, method: str, path: str, limit: int, body: bytes = b"", headers: Mapping[str, str] | None = None
    ) -> bytes:
        """Return a body of at most `limit` bytes, and retry after temporary failures."""

        def attempt() -> bytes:
            with self.request(method, path, body, headers) as response:
                return response.read_all(limit)

        return self.attempts().run(attempt)

    def encode(self, fields: Mapping[str, object]) -> bytes:
        return _JSON.encode({"vault": self.vault, **fields}).encode()

    def call(self, method: str, fields: Mapping[str, object]) -> Message:
        """Call a method of the typed API."""
        return self.call_encoded(method, self.encode(fields), {})

    def call_encoded(self, method: str, body: bytes, headers: Mapping[str, str]) -> Message:
        headers = {"Content-Type": "application/json", **headers}
        return Message.parse(self.fetch("POST", _SERVICE + method, MAX_FILE, body, headers))

    def stream(self, method: str, fields: Mapping[str, object]) -> Generator[Message, None, None]:
        """Call a method that answers with a stream of the Connect protocol. The caller retries."""
        message = self.encode(fields)
        body = b"\x00" + len(message).to_bytes(4, "big") + message
        with self.request("POST", _SERVICE + method, body, {"Content-Type": "application/connect+json"}) as response:
            while True:
                prefix = response.read_exactly(5)
                flags, size = prefix[0], int.from_bytes(prefix[1:], "big")
                if flags not in (0, _END_OF_STREAM):
                    raise UnverifiedError(f"a message of the stream has the unknown flags {flags:#x}")
                if size > MAX_FILE:
                    raise _too_large(MAX_FILE)
                answer = Message.parse(response.read_exactly(size))
                if flags != _END_OF_STREAM:
                    yield answer
                elif answer.has("error"):
                    raise parse_refusal(answer.message("error"))
                else:
                    return
