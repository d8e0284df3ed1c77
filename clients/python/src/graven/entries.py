"""Proven versions of keys, with their values."""

from __future__ import annotations

import tempfile
from dataclasses import dataclass, field
from datetime import datetime
from io import BufferedReader, BytesIO
from typing import IO, TYPE_CHECKING

from .download import Download
from .errors import NotFoundError, ServerError, VerificationError
from .listing import Item
from .reasons import CLAIMED_ACTOR, REASON, Reason, reason_of
from .session import Plaintext, Session
from .shared import is_shared
from .verify import KeyResult, Record, Version, subjects
from .verify.encryption import StoredHash, key_for
from .verify.reader import encode64, show

if TYPE_CHECKING:
    from .verify.subjects import KeyLike, Moment

_MAX_IN_ANSWER = 3 << 20


def not_found(key: bytes, version: Version | None, proof: bytes) -> NotFoundError:
    why = f": record {version.seq} deleted it" if version else ""
    error = NotFoundError(f"the key {show(key)} has no value{why}")
    error.proof = proof
    return error


@dataclass(frozen=True)
class Entry(Version):
    """A proven version of a key. `proof` is the file that shows it to others.

    `time`, `actor`, `claimed_actor` and `reason` come from the version's record, which is fetched and verified when you
    first ask for one of them. They raise AccessError if your grant does not cover the log.
    """

    proof: bytes = field(repr=False, compare=False)
    _session: Session = field(repr=False, compare=False)
    _received: Plaintext | None = field(repr=False, compare=False)

    @classmethod
    def of(cls, session: Session, item: Item) -> Entry:
        return cls(item.version.seq, item.version.op, item.proof, session, item.value)

    def __repr__(self) -> str:
        content = "deleted" if self.deleted else f"size={self.size}, id={self.id!r}"
        return f"Entry(key={self.key!r}, seq={self.seq}, n={self.n}, {content})"

    def _download(self) -> Download:
        if self.deleted:
            raise not_found(self.key, self, self.proof)
        return Download(self._session, self)

    @property  # before Python 3.12, cached_property holds one lock for all instances
    def _plaintext(self) -> Plaintext:
        if self._received:
            return self._received
        plaintext = self._download().whole()
        object.__setattr__(self, "_received", plaintext)
        return plaintext

    @property
    def _record(self) -> Record:
        record: Record | None = vars(self).get("_kept_record")  # not a field, which would change the constructor
        if record is None:
            record = self._session.record(self.seq)
            if record.kind != "tx" or not record.known:
                raise VerificationError(f"record {self.seq} is not a transaction")
            object.__setattr__(self, "_kept_record", record)
        return record

    def _text(self, kind: str) -> Reason:
        kept: dict[str, Reason] = vars(self).setdefault("_kept_texts", {})
        if kind not in kept:
            kept[kind] = reason_of(self._session, self._record, kind)
        return kept[kind]

    @property
    def time(self) -> datetime:
        """When the version was written, by the log's clock."""
        return self._record.time

    @property
    def actor(self) -> str:
        """The author of the version, or "" if its record names none."""
        return str(self._record.fields["actor"])

    @property
    def reason(self) -> str:
        """Why the version was written, or "". See also `reason_missing`."""
        return self._text(REASON).text

    @property
    def reason_missing(self) -> str:
        """Why a reason that the record has cannot be shown: "erased", "lost" or "unreadable". Otherwise it is empty."""
        return self._text(REASON).missing

    @property
    def claimed_actor(self) -> str:
        """The person for whom `actor` says it acted, or "". It is not authenticated: show it beside `actor`."""
        return self._text(CLAIMED_ACTOR).text

    @property
    def claimed_actor_missing(self) -> str:
        """Like `reason_missing`, for the claimed actor."""
        return self._text(CLAIMED_ACTOR).missing

    @property
    def value(self) -> bytes:
        """The verified value. If it did not come with the proof, it is downloaded now, and kept in memory."""
        return self._plaintext.data

    @property
    def value_key(self) -> str | None:
        """The key of an encrypted value. Others need it to check the plaintext against `proof`."""
        key = self._plaintext.key if self.op.enc else None
        return key.text if key else None

    def stream(self) -> BufferedReader:
        """Read the value as it arrives. Trust nothing from the stream until it has ended without an exception."""
        return self._download().stream()

    def open(self) -> IO[bytes]:
        """Download the value into a temporary file, verify it, and only then return the file."""
        if self._received:
            return BytesIO(self._received.data)
        file = tempfile.TemporaryFile()
        try:
            file.writelines(self._download().parts())
            file.seek(0)
        except BaseException:
            file.close()
            raise
        return file


def find_entry(session: Session, key: KeyLike, at: Moment, with_value: bool) -> Entry:
    name, moment = subjects.key_bytes(key), subjects.moment(at)
    request: dict[str, object] = {"key64": encode64(name), "prove": True, "withoutValue": not with_value}
    if moment:
        request["at"] = {"seq": moment["at"]} if "at" in moment else moment
    try:
        result, answer = session.ask("Get", request, subjects.past(name, at), KeyResult)
    except ServerError as error:
        if error.reason not in ("erased", "lost"):
            raise
        if not with_value:
            raise VerificationError("the server withholds the proof of a key, and says that it is erased") from error
        # The download checks the claim. It succeeds if the key was written again meanwhile.
        entry = find_entry(session, name, at, with_value=False)
        with entry.stream() as stream:
            stream.read(1)
        return entry
    version, value = result.version, None
    if version is None or version.deleted:
        raise not_found(name, version, result.file)
    if with_value and is_shared(version.op):  # this answer has only its sealed lines
        value = Download(session, version).whole()
    elif with_value and version.op.size <= _MAX_IN_ANSWER:
        value = Plaintext(answer.data("value"), key_for(version.op.enc, answer.text("valueKey")))
        StoredHash(value.key).update(value.data).check(version.id)
    return Entry.of(session, Item(version, result.file, value))
