"""Verifies proofs from a server, and checks that their checkpoints all belong to one history."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager

from .errors import ForkError, GravenError, NewOriginError, ProofError, ServerError, VerificationError
from .locks import ProcessLock
from .messages import Message
from .state import State
from .transport import Transport
from .verify import Checkpoint, ConsistencyResult, HandoverResult, Policy, Result, Verifier
from .verify.checkpoint import open_checkpoint
from .verify.keys import Key
from .verify.reader import show

# The key may change again while a handover is checked. These bounds stop a server that only pretends so.
_MAX_KEY_CHANGES = 3
_MAX_HANDOVERS = 16


@contextmanager
def must_exist(proven: object = True) -> Iterator[None]:
    """Refuse a bare "not found" for something that is proven to exist, or whose absence would have a proof."""
    try:
        yield
    except ServerError as error:
        if proven and error.code == "not_found":
            raise VerificationError(f"the server says, without a proof: {error}") from error
        raise


class Trust:
    """The only way from a server's proof to a Result. A Result's checkpoint is saved before it is returned."""

    def __init__(self, transport: Transport, state: State, witnesses: Policy | None) -> None:
        self._transport, self._state, self._witnesses = transport, state, witnesses
        self._witnessed_size = 0
        self._updated = False
        self._comparing = ProcessLock()
        self._changing_key = ProcessLock()

    def proven(self, known_size: int, file: bytes | str, consistency: str = "") -> Result:
        """Verify the answer to a request that was sent when the log was known to have `known_size` records."""
        result = self.verify(file, known_size)
        self.accept(result.checkpoint, consistency)
        self._require_witnesses(result.checkpoint)
        return result

    def ask(self, send: Callable[[int], Message]) -> tuple[Result, Message]:
        """Send a request, given the log's known size, and verify the proof in its answer."""
        tries = _MAX_KEY_CHANGES
        while True:
            size, keys, tries = self._state.refresh(), self._state.verifier.log_keys, tries - 1
            answer = send(size)
            try:
                return self.proven(size, answer.text("proof"), answer.text("consistency")), answer
            except ProofError as error:
                if not (tries and self.overtaken(error, keys)):
                    raise

    def overtaken(self, error: GravenError, keys: list[str]) -> bool:
        """Report whether an answer may have been honest when it was signed, and the key has changed since."""
        return isinstance(error, ProofError) and error.code == "signature" and self._state.verifier.log_keys != keys

    def update(self) -> Checkpoint:
        return self.ask(self._newest)[0].checkpoint

    def check_write(self) -> None:
        """Find what would fail after a write. Only the first call asks the server, which compares the logs later."""
        self._state.probe()
        if not self._updated:
            self.update()
            self._updated = True

    def _newest(self, known_size: int) -> Message:
        (file,) = self._consistency_proofs(max(known_size, 1))
        return Message({"proof": file, "consistency": file})

    def accept(self, shown: Checkpoint, consistency: str = "") -> None:
        """Compare a signed checkpoint with the known history. `consistency` may prove that it extends the newest."""
        if shown == self._state.newest:
            return
        with self._comparing():
            while True:
                old = self._state.newest
                if old and old.size == shown.size:
                    if old != shown:
                        raise self._state.fork(old, shown)
                    return
                if old:
                    shown = self._extension(old, shown, consistency)
                if self._state.advance(old, shown):
                    return

    def _consistency_proofs(self, *sizes: int) -> list[str]:
        try:
            proofs = self._transport.call("ProveConsistency", {"oldSizes": sizes}).texts("proofs")
        except ServerError as error:
            if self._state.newest and error.code in ("not_found", "out_of_range"):
                self._refuse_new_origin()
                raise ProofError(f"the log has had {max(sizes)} records, but now: {error}", "too_old") from error
            raise
        if len(proofs) != len(sizes):
            raise VerificationError(f"the server sent {len(proofs)} consistency proofs, expected {len(sizes)}")
        return proofs

    def _extension(self, old: Checkpoint, shown: Checkpoint, consistency: str) -> Checkpoint:
        """Return a checkpoint that is proven to extend, or to be, each of the two."""
        if consistency and old.size < shown.size:
            result = self.verify(consistency)
            if isinstance(result, ConsistencyResult) and (result.size, result.checkpoint) == (old.size, shown):
                self._check_prefix(old, result)
                return shown
        proofs = self._consistency_proofs(old.size, shown.size)
        return self._common_extension(old, shown, [self.verify(file, max(old.size, shown.size)) for file in proofs])

    def _common_extension(self, old: Checkpoint, shown: Checkpoint, results: list[Result]) -> Checkpoint:
        self._check_prefix(old, results[0])
        if results[0].checkpoint != results[1].checkpoint:
            raise VerificationError("the two consistency proofs have different checkpoints")
        self._check_prefix(shown, results[1])
        return results[1].checkpoint

    def _check_prefix(self, old: Checkpoint, result: Result) -> None:
        if not isinstance(result, ConsistencyResult) or result.size != old.size:
            raise ProofError(f"the proof is about {show(result.subject)}, expected size:{old.size}", "subject")
        if result.root != old.root:
            raise self._state.fork(old, result.checkpoint, result.file)

    def verify(self, file: bytes | str, min_size: int = 0) -> Result:
        """Verify a proof. If another key has signed it, the server must prove that this key replaced the known one."""
        for _ in range(_MAX_KEY_CHANGES):
            verifier = self._state.verifier
            try:
                return verifier.verify(file, min_size=min_size)
            except ProofError as error:
                if error.code == "origin":
                    self._refuse_new_origin()
                if error.code != "signature":
                    raise
                self._change_key(verifier, error)
                if self._state.verifier.log_keys == verifier.log_keys:
                    raise
        return self._state.verifier.verify(file, min_size=min_size)

    def _refuse_new_origin(self) -> None:
        """Raise NewOriginError if the server says that the log has left the origin of the client's key."""
        try:
            self._state.verifier.follow(self._transport.handover())
        except NewOriginError:
            raise
        except GravenError:
            return

    def _change_key(self, verifier: Verifier, refusal: ProofError) -> None:
        with self._changing_key():
            try:
                if self._state.verifier is verifier and (handover := self._fetch_handover(verifier)):
                    self._state.hand_over(handover)
            except (ProofError, ServerError) as error:
                raise ProofError(f"{refusal}, and no change of its key is proven: {error}", "signature") from error

    def _fetch_handover(self, verifier: Verifier) -> bytes | None:
        """Return a handover in the known history, or None if the log still has the verifier's key."""
        number = 0
        for _ in range(_MAX_HANDOVERS):
            file = self._transport.handover()
            successor = verifier.follow(file)
            handover = successor.verify(file)
            if successor.log_keys == verifier.log_keys or not isinstance(handover, HandoverResult):
                return None
            try:
                self._check_history(successor, handover)
                return file
            except ProofError as error:
                if error.code != "signature" or handover.number <= number:
                    raise
                number = handover.number
        raise ProofError(f"the key changed {_MAX_HANDOVERS} times while it was fetched; try again", "signature")

    def _check_history(self, successor: Verifier, handover: HandoverResult) -> None:
        """Whoever stole the old key can sign a handover too, but only in another history."""
        old, shown = self._state.newest, handover.checkpoint
        if old is None:
            return
        proofs = self._consistency_proofs(old.size, shown.size)
        results = [successor.verify(file, min_size=max(old.size, shown.size)) for file in proofs]
        try:
            self._common_extension(old, shown, results)
        except ForkError as error:
            error.handover = handover.file
            raise

    def _require_witnesses(self, accepted: Checkpoint) -> None:
        """Require that the quorum has cosigned an accepted checkpoint, or one that extends it."""
        if self._witnesses is None or accepted.size <= self._witnessed_size:
            return
        subject, size = f"size:{accepted.size}", self._state.refresh()
        with must_exist():
            answer = self._transport.call("Prove", {"subject": subject, "knownSize": size, "cosigned": True})
        result = self.verify(answer.text("proof"), accepted.size)
        self._check_prefix(accepted, result)
        self.accept(result.checkpoint, answer.text("consistency"))
        keys = [*map(Key.parse, self._state.verifier.log_keys), *self._witnesses.witnesses]
        self._witnesses.check(open_checkpoint(result.checkpoint.note, keys))
        self._witnessed_size = max(self._witnessed_size, result.checkpoint.size)
