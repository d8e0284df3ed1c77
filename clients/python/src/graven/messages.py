"""The JSON messages and errors of the server's API (docs/reference/http.md). Nothing in them is trusted."""

from __future__ import annotations

import base64
import json
from typing import Any, TypeVar

from .errors import (
    AccessError,
    ConflictError,
    ErasureClaim,
    ProofError,
    ServerError,
    UnavailableError,
    UnverifiedError,
    VerificationError,
)
from .verify.reader import Reader, show

T = TypeVar("T")

_ERROR_CLASSES = {
    "unauthenticated": AccessError,
    "permission_denied": AccessError,
    "unavailable": UnavailableError,
    "deadline_exceeded": UnavailableError,
}


class Message:
    """A protobuf message in JSON. A missing field has its zero value. One of another type is a VerificationError."""

    def __init__(self, fields: dict[str, Any]) -> None:
        self._fields = fields

    @classmethod
    def parse(cls, data: bytes) -> Message:
        try:
            return cls(_typed("the answer", json.loads(data), dict))
        except (ValueError, RecursionError):
            raise UnverifiedError(f"the answer is not JSON: {show(data)}; check the URL of the server") from None

    def has(self, name: str) -> bool:
        return self._fields.get(name) is not None

    def _field(self, name: str, kind: type[T]) -> T:
        return _typed(name, self._fields[name], kind) if self.has(name) else kind()

    def text(self, name: str) -> str:
        return self._field(name, str)

    def flag(self, name: str) -> bool:
        return self._field(name, bool)

    def data(self, name: str) -> bytes:
        return _decode(name, self.text(name))

    def number(self, name: str) -> int:
        digits = str(self._fields[name]) if self.has(name) else "0"
        if not (digits.isascii() and digits.isdigit() and len(digits) <= 20):
            raise VerificationError(f"the field {name} of the answer is {show(digits)}, expected a number")
        return int(digits)

    def texts(self, name: str) -> list[str]:
        return [_typed(name, item, str) for item in self._field(name, list)]

    def datas(self, name: str) -> list[bytes]:
        return [_decode(name, text) for text in self.texts(name)]

    def message(self, name: str) -> Message:
        return Message(self._field(name, dict))

    def messages(self, name: str) -> list[Message]:
        return [Message(_typed(name, item, dict)) for item in self._field(name, list)]


def _typed(name: str, value: object, kind: type[T]) -> T:
    if not isinstance(value, kind):
        raise VerificationError(f"{name} has the JSON type {type(value).__name__}, expected {kind.__name__}")
    return value


def _decode(name: str, text: str) -> bytes:
    try:
        return base64.b64decode(text + "=" * (-len(text) % 4), validate=True)
    except ValueError:
        raise VerificationError(f"the field {name} of the answer is not base64") from None


class _Detail:
    """A detail of an error. The Connect protocol sends it in the binary encoding of protobuf, even inside JSON."""

    def __init__(self, data: bytes) -> None:
        self.numbers: dict[int, int] = {}
        self.parts: dict[int, bytes] = {}
        r = Reader(data)
        while r.more:
            field, wire_type = divmod(r.varint(), 8)
            if wire_type == 0:
                self.numbers[field] = r.varint(64)
            else:
                self.parts[field] = r.take({1: 8, 5: 4}.get(wire_type) or r.varint())

    def text(self, field: int) -> str:
        return self.parts.get(field, b"").decode(errors="replace")


def _details(error: Message) -> dict[str, _Detail]:
    try:
        return {detail.text("type"): _Detail(detail.data("value")) for detail in error.messages("details")}
    except ProofError:
        raise VerificationError("the details of the server's error are malformed") from None


def printable(text: str) -> str:
    """Make a server's words safe for a terminal or a log file."""
    return "".join(letter if letter.isprintable() else " " for letter in text[:2000]).strip()


def refusal(code: str, text: str) -> ServerError:
    error = _ERROR_CLASSES.get(code, ServerError)(printable(f"{code}: {text}"))
    error.code = code
    return error


def parse_refusal(said: Message, default_code: str = "unknown") -> ServerError:
    """Convert an error of the typed API, or of a plain route."""
    error = refusal(said.text("code") or default_code, said.text("message"))
    error.reason = said.text("reason")
    if said.has("erased"):
        erased = said.message("erased")
        evidence = said.number("firstRecord"), tuple(said.texts("proofs")), said.text("disposal"), erased.text("lost")
        error.erasure = ErasureClaim(erased.number("seq"), erased.text("dataKey"), erased.has("time"), *evidence)
    details = _details(said)
    if retention := details.get("graven.v1.RetentionError"):
        error.reason = retention.text(1)
    if detail := details.get("graven.v1.Conflict"):
        conflict = ConflictError(*error.args)
        conflict.code, conflict.reason = error.code, error.reason
        conflict.key, conflict.wanted, conflict.found, conflict.id = map(detail.text, (1, 2, 3, 5))
        conflict.op, conflict.seq = detail.numbers.get(4, 0), detail.numbers.get(6, 0)
        return conflict
    return error
