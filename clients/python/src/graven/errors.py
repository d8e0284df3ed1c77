"""The exceptions of this package. A wrong argument raises ValueError or TypeError instead."""

from __future__ import annotations

from typing import Literal, NamedTuple

ProofCode = Literal[
    "format", "version", "origin", "signature", "quorum", "proof", "subject", "value", "too_old", "damaged",
    "unverified",
]  # fmt: skip


class GravenError(Exception):
    """The base of all exceptions of this package. After a failed commit, `id` is its idempotency id."""

    id: str = ""

    @property
    def shows_tampering(self) -> bool:
        """Whether an answer or a file was shown to be false. Any other error accuses nobody."""
        return False


class VerificationError(GravenError):
    """An answer or a file does not prove what it must. Nothing from it is returned."""

    @property
    def shows_tampering(self) -> bool:
        return True


class ProofError(VerificationError):
    """A proof, a checkpoint or a key was refused. README.md explains each `code`.

    If the code is "damaged", `proof` is the file that shows others what the log has signed.
    """

    def __init__(self, message: str, code: ProofCode = "format") -> None:
        super().__init__(message)
        self.code: ProofCode = code
        self.proof: bytes | None = None

    @property
    def shows_tampering(self) -> bool:
        return self.code not in ("version", "unverified")


class UnverifiedError(VerificationError):
    """An answer may be honest, but the client could not check it, for example because it exceeds the client's limit."""

    @property
    def shows_tampering(self) -> bool:
        return False


class NewOriginError(ProofError):
    """A handover says that the log has lost records, and has left the origin of the given key. The code is "origin"."""


class ForkError(VerificationError):
    """The log has signed two histories. Anyone who has the log's key can check the evidence.

    `known` and `shown` are the two signed checkpoints. `proof` shows which root the second history has at the size of
    `known`. `handover` is set if only that history has the key that signed `shown`. `files` are the saved copies.
    """

    known: bytes = b""
    shown: bytes = b""
    proof: bytes = b""
    handover: bytes | None = None
    files: tuple[str, ...] = ()


class NotFoundError(GravenError, LookupError):
    """It is proven that the key has no value, or had none at the requested moment. `proof` is the proof file."""

    proof: bytes = b""


class NoEventsError(NotFoundError):
    """It is proven that a stream has no events in any hour. Most likely its name is mistyped."""


class MisfiledError(VerificationError):
    """A stream has a key that is not a correct batch of events, so a search of it could miss events."""


class UndecidedError(GravenError):
    """A search cannot tell whether it has left out a match, because a line or a condition can be read in two ways."""


class UndeliveredError(GravenError):
    """A writer has given up events. They are not stored, unless `unknown` says that they may be.

    `lines` has one line for each, which is empty for a value that could not become JSON. The errors of `flush` and
    `close` only count the earlier reports, and have no lines.
    """

    lines: tuple[bytes, ...] = ()
    unknown: bool = False


class ErasedError(GravenError):
    """Record `seq` destroyed the value, because it had expired or its data subject was erased.

    `proven` is false only with `trust_erasures`, if the client could not check the server's claim.
    """

    seq: int = 0
    data_key: str = ""
    proven: bool = False


class LostError(ErasedError):
    """Record `seq` wrote off the value's data key: the key is lost, or the record that shredded it is."""


class StateError(GravenError):
    """The saved checkpoint cannot be read or written."""


class TransportError(GravenError):
    """The server could not be reached, or the connection broke. A write may or may not have been committed."""

    retryable: bool = True


class ServerError(GravenError):
    """The server, or a proxy in front of it, refused a request. A refusal is not proven.

    `code` and `reason` are those of docs/reference/http.md, `kind` is the header Graven-Error, `refusals` are the words
    of the header Graven-Refusal, and `status` is the HTTP status.
    """

    code: str = "unknown"
    kind: str = ""
    status: int = 0
    reason: str = ""
    refusals: tuple[str, ...] = ()
    retry_after: float = 0
    erasure: ErasureClaim | None = None


class AccessError(ServerError):
    """The token is missing or wrong, or does not allow the request."""


class UnavailableError(ServerError):
    """The server cannot answer now. A write may or may not have been committed."""


class ConflictError(ServerError):
    """Nothing was written, because a condition failed or the idempotency id belongs to another request.

    For a condition, `op` is its number, and `key`, `wanted` and `found` describe it. For an id, `id` and `seq` are set.
    """

    key: str = ""
    wanted: str = ""
    found: str = ""
    op: int = 0
    id: str = ""
    seq: int = 0


class UsedIdError(ConflictError):
    """A call stored no events, because record `seq` has its `id`. `seq` is 0 if the vault no longer knows the id.

    `different` says that it is verified that the record has other events. Otherwise they could not be compared, because
    they are erased or you may not read them.
    """

    different: bool = False


class ErasureClaim(NamedTuple):
    """What a server says about an erased value. `data_key` is empty if the value's block was disposed of."""

    seq: int
    data_key: str
    dated: bool
    first_record: int = 0
    proofs: tuple[str, ...] = ()
    disposal: str = ""
    lost: str = ""  # the kind of loss, if `seq` is a write-off
