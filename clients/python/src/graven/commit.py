"""Commits a transaction, and verifies that the log has exactly the ops that were sent."""

from __future__ import annotations

import secrets
from contextlib import ExitStack

from .content import Content
from .errors import ConflictError, GravenError, ServerError, VerificationError
from .events.batches import is_shared_type
from .messages import Message
from .retry import is_temporary
from .session import Session
from .transaction import Receipt, Request, Tx
from .upload import Upload, has_status
from .verify import Checkpoint, Record, RecordResult, Result, canonical
from .verify.encryption import OVERHEAD, StoredHash, ValueKey
from .verify.lines import FullKey
from .verify.reader import encode64, show, to_bytes
from .verify.records import check_request, request_id

# The kinds of refusal for a client that knows a longer log, or another one.
_CONTRADICTIONS = ("records that exist elsewhere are missing here", "fork")


def commit(session: Session, tx: Tx) -> Receipt:
    if not tx.requests:
        raise ValueError("the transaction has no ops")
    tx.id = tx.id or secrets.token_hex(16)
    try:
        session.trust.check_write()
        try:
            tx.receipt = _Commit(session, tx).run()
        except _UploadLost:
            # A server that restarts loses its uploads. The id still makes the transaction happen once.
            tx.receipt = _Commit(session, tx, last_try=True).run()
    except GravenError as error:
        if not isinstance(error, ConflictError):  # there, the id says that it belongs to another request
            error.id = tx.id
        if is_temporary(error):
            error.args = (f"{error} (the write has the idempotency id {tx.id!r})",)
        raise
    return tx.receipt


class _UploadLost(Exception):
    """The server's refusal may mean that it no longer has an upload."""


class _Commit:
    def __init__(self, session: Session, tx: Tx, last_try: bool = False) -> None:
        self._session, self._tx, self._last_try = session, tx, last_try
        self._transport = session.transport
        self._requests = tx.requests
        self._uploads: dict[int, Upload] = {}
        self._cleanup = ExitStack()
        self._uploaded = False
        self._known_size = session.state.refresh()

    def run(self) -> Receipt:
        tx = self._tx
        with self._cleanup:
            ops = [self._message(number, request) for number, request in enumerate(self._requests)]
            fields = {"id": tx.id, "class": tx.retention_class, "dataSubject": tx.data_subject, "ops": ops}
            try:
                result, answer = self._session.trust.ask(lambda size: self._send({**fields, "knownSize": size}))
            except ServerError as error:
                if error.kind in _CONTRADICTIONS:
                    self._session.trust.update()  # it raises the proven error, and saves the evidence of a fork
                maybe_lost = error.code == "not_found" or isinstance(error, ConflictError) and error.id
                if maybe_lost and self._uploaded and not self._last_try:
                    raise _UploadLost from error
                raise
            return self._receipt(result, answer)

    def _upload(self, content: Content, headers: dict[str, str]) -> Upload:
        upload = Upload(self._transport, content, headers)
        self._cleanup.callback(upload.discard)
        upload.send()
        self._uploaded = True
        return upload

    def _message(self, number: int, request: Request) -> dict[str, object]:
        message = {name: value for name, value in request.message.items() if value not in (None, "")}
        if request.content and request.content.inline is not None:
            message["bytes"] = encode64(request.content.inline)
        elif request.content:
            # With the class, the server encrypts the bytes before they reach its disk.
            retention_class = self._tx.retention_class
            upload = self._upload(request.content, {"Graven-Class": retention_class} if retention_class else {})
            self._uploads[number], message["upload"] = upload, upload.name
        return {request.name: message}

    def _send(self, fields: dict[str, object]) -> Message:
        given = {name: value for name, value in fields.items() if value}
        body = self._transport.encode({**given, "prove": True})
        vault, known = self._transport.vault, self._session.state.newest
        headers = {"Prefer": f'graven-known="{vault} {known.size} {encode64(known.root)}"'} if known else {}
        try:
            return self._transport.call_encoded("Commit", body, headers)
        except ServerError as error:
            if not has_status(error, 413):
                raise
        upload = self._upload(Content(body), {"Graven-Upload": "request"})  # in parts that the proxy accepts
        return self._transport.call_encoded("Commit", b"", {**headers, "Graven-Body": f"{vault}/{upload.name}"})

    def _receipt(self, result: Result, answer: Message) -> Receipt:
        record = result.record if isinstance(result, RecordResult) else None
        if record is None or record.kind != "tx" or record.fields.get("id") != self._tx.id:
            raise VerificationError(f"the receipt proves {show(result.subject)}, not the transaction {self._tx.id!r}")
        replayed = answer.flag("replayed")
        self._check_class(record)
        self._check_ops(record, answer)
        checkpoint = self._first_checkpoint(record, answer, result.checkpoint) if replayed else result.checkpoint
        replayed = replayed or record.seq < self._known_size
        warnings = tuple(answer.texts("warnings"))
        return Receipt(record.seq, record.time, self._tx.id, replayed, checkpoint, result.file, warnings)

    def _check_class(self, record: Record) -> None:
        asked = self._tx.retention_class
        recorded = self._session.class_of(record) if asked else record.fields.get("class", "")
        if recorded != asked:
            raise VerificationError(f"record {record.seq} has the class {recorded!r}, but the request has {asked!r}")

    def _check_ops(self, record: Record, answer: Message) -> None:
        encrypted = {op.number("op"): op for op in answer.messages("encrypted")}
        if not encrypted.keys() <= {number for number, request in enumerate(self._requests) if request.content}:
            raise VerificationError(f"the receipt of record {record.seq} has a value key that fits no value")
        inline = record.fields.get("ops", [])
        count = len(inline) or record.fields["wide"]["count"]
        if count != len(self._requests):
            raise VerificationError(f"record {record.seq} has {count} ops, but {len(self._requests)} were sent")
        lines = []
        for number, request in enumerate(self._requests):
            line = dict(request.line)
            if request.content:
                line |= self._stored_value(number, request.content, encrypted.get(number))
                if inline:  # the vault decides which values it stores in chunks
                    line["chunks"] = inline[number].fields.get("chunks")
            lines.append(to_bytes(canonical.encode(line)))
        if request_id(record, lines) != record.fields["req"]:
            raise VerificationError(f"record {record.seq} has other ops than the transaction that was sent")
        if inline:
            check_request(record, inline)

    def _stored_value(self, number: int, content: Content, encrypted: Message | None) -> dict[str, object]:
        """Return the members with which the log must describe a value, given how the server says it stored it."""
        upload = self._uploads.get(number)
        request = self._requests[number]
        shared = request.name == "put" and is_shared_type(to_bytes(str(request.line.get("type") or "")))
        if encrypted:
            key = (FullKey if shared else ValueKey)(encrypted.text("valueKey"))
            if shared:
                sealed = key.inner(content.read(0, content.size))
                id, size = StoredHash(key).update(sealed).id, len(sealed)
            else:
                id, size = content.stored_id(key), content.size
            return {"value": id, "size": size + OVERHEAD, "chunks": encrypted.text("chunks") or None, "enc": key.enc}
        if shared or self._tx.data_subject or request.message["dataSubject"] or upload and upload.encrypted:
            raise VerificationError(f"the value of op {number} had to be encrypted, but is stored in clear text")
        if upload:
            return {"value": upload.id, "size": content.size, "chunks": upload.chunks}
        return {"value": content.stored_id(), "size": content.size}

    def _first_checkpoint(self, record: Record, answer: Message, newest: Checkpoint) -> Checkpoint:
        """Return the checkpoint of the first receipt, or the newest one if a former key of the log signed that."""
        verifier = self._session.state.verifier
        note = to_bytes(answer.text("checkpoint"))
        first = verifier.open_kept(note)
        if first.size <= record.seq:
            raise VerificationError(f"a checkpoint of {first.size} records does not cover record {record.seq}")
        if not any(line.key and line.key.text in verifier.log_keys for line in first.signatures):
            return newest
        self._session.trust.accept(first)
        return first
