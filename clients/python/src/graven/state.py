"""The newest accepted checkpoint and the log's present key, in memory and in files.

The files are those of the Go client, so clients in any language and process can share them:

    FILE                      the signed checkpoint
    FILE.lock                 locked while FILE is compared and replaced
    FILE.handover             the proof that leads from the configured key to the present one
    FILE.fork-OLD-NEW.known   with .proof, the evidence of two histories
    FILE.before-SIZE-HASH     the last checkpoint of an origin that the log has left
"""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext, suppress
from pathlib import Path

from . import files
from .errors import ForkError, GravenError, ProofError, StateError
from .locks import ProcessLock
from .verify import Checkpoint, HandoverResult, Verifier, read_checkpoint, read_proof
from .verify.prooffile import MAX_FILE
from .verify.reader import decode64, sha256
from .verify.saved import MAX_SMALL_FILE
from .verify.verifier import proof_of_itself


def default_file(key: str) -> Path:
    """Return the file in which the graven command keeps the checkpoint of the log with this key, at any address.

    A new file starts with the newest checkpoint of that log that was saved under a URL, or under another of its keys.
    """
    try:
        base = Path(os.environ.get("XDG_STATE_HOME", ""))
        if not base.is_absolute():
            base = Path.home() / ".local" / "state"
        origin = re.sub("[^A-Za-z0-9-]+", "_", key.partition("+")[0])[:100]
        file = base / "graven" / "logs" / f"{origin}-{sha256(key.encode())[:8].hex()}" / "checkpoint"
        if not file.exists():
            files.make_folder(file.parent)
            with files.locked(f"{file}.lock"):
                if not file.exists():
                    _inherit(file, Verifier(key), base / "graven")
    except (OSError, RuntimeError) as error:
        advice = "set XDG_STATE_HOME, or pass the name of a writable file as state="
        raise StateError(f"cannot use the default folder for the newest checkpoint: {error}; {advice}") from error
    return file


def _inherit(file: Path, given: Verifier, home: Path) -> None:
    found = []
    for other in home.glob("*/*/checkpoint*"):
        if "." in other.name:  # a lock, a handover or evidence
            continue
        verifier, used = given, b""
        with suppress(OSError, ProofError):
            if handover := files.read(Path(f"{other}.handover"), MAX_FILE):
                verifier, used = read_proof(handover, given.follow), handover
        with suppress(OSError, ProofError):  # it is of another log
            note = files.read(other, MAX_SMALL_FILE) or b""
            found.append((read_checkpoint(note, verifier.open_kept).size, note, used))
    if found:
        _, note, handover = max(found)
        if handover:  # first, because the checkpoint may verify only through it
            files.replace(Path(f"{file}.handover"), handover)
        files.replace(file, note)


class _UnknownKey(StateError):
    """The saved checkpoint may be from before the log changed to the configured key."""


class State:
    """What a client knows about its log. It is safe for threads. Without a file it lasts as long as the object.

    Without `synced`, a new checkpoint does not wait for the disk. Handovers and evidence always do.
    """

    def __init__(
        self, file: Path | None, synced: bool, verifier: Verifier, fetch_handover: Callable[[], bytes]
    ) -> None:
        self.file = file
        self._synced = synced
        self.verifier = verifier
        self.newest: Checkpoint | None = None
        self._lock = ProcessLock()
        self._saved: bytes | None = None
        self._fetch_handover = fetch_handover
        self._every_key: Verifier | None = None  # only for the saved checkpoint
        try:
            self._load()
        except StateError as error:
            if not (file and getattr(error.__cause__, "code", "") == "origin" and self._cross_origin(file)):
                raise
            self._load()

    def _load(self) -> None:
        self._follow_saved_handover()
        with suppress(_UnknownKey):  # the first call asks the server
            self._reload()

    def _cross_origin(self, file: Path) -> bool:
        """Take over what was saved under an earlier origin of the log. Return False for another log's state.

        A recovered checkpoint stays in force, so the new origin must extend it. A lost one is replaced.
        """
        try:
            shown = self.verifier.verify(self._fetch_handover())
        except GravenError:
            return False
        with self._saving():
            note = read_checkpoint(files.read(file, MAX_SMALL_FILE) or b"", bytes)
            head = re.match(rb"(.+)\n([0-9]{1,19})\n([A-Za-z0-9+/]{8})", note)
            if not (head and isinstance(shown, HandoverResult) and shown.predecessors):
                return False
            size = int(head[2])
            if loss := next((p for p in shown.predecessors if p.origin.encode() == head[1]), None):
                name = f".before-{size}-{decode64(head[3])[:4].hex()}"
                if handover := files.read(self._sibling(".handover"), MAX_FILE):
                    files.replace(self._sibling(name + ".handover"), handover)
                files.replace(self._sibling(name), note)
                if size > loss.size:
                    files.replace(file, shown.checkpoint.note)
            elif head[1] != shown.checkpoint.origin.encode():
                return False
            files.replace(self._sibling(".handover"), shown.file)  # last, so the next client finishes after a crash
            return True

    def _sibling(self, suffix: str) -> Path:
        return Path(f"{self.file}{suffix}")

    @contextmanager
    def _saving(self) -> Iterator[None]:
        try:
            with self._lock(), files.locked(f"{self.file}.lock") if self.file else nullcontext():
                yield
        except OSError as error:
            raise StateError(f"cannot save the newest checkpoint in {self.file}: {error}") from error

    def _follow_saved_handover(self) -> None:
        path = self._sibling(".handover")
        try:
            if self.file and (handover := files.read(path, MAX_FILE)) is not None:
                self.verifier = read_proof(handover, self.verifier.follow)
        except (OSError, ProofError) as error:
            if not (isinstance(error, ProofError) and error.code == "signature"):  # else our key is the newer one
                raise StateError(f"cannot use the handover saved in {path}: {error}") from error

    def _open_saved(self, note: bytes) -> Checkpoint:
        try:
            return self.verifier.open_kept(note)
        except ProofError as error:
            if error.code != "signature":
                raise
        self._follow_saved_handover()  # another client may have been led to a newer key
        if self._every_key:
            with suppress(ProofError):
                return self._every_key.open_kept(note)
        return self.verifier.open_kept(note)

    def refresh(self) -> int:
        """Take over what other clients have saved, and return the size of the newest checkpoint."""
        with suppress(_UnknownKey):
            return self._reload()
        with suppress(ProofError):  # the key is none of this log's, which _reload reports
            handover = self._fetch_handover()
            self._every_key = self.verifier.follow(handover)
            if self._every_key.log_keys == self.verifier.log_keys:  # clients with the old key need it for this file
                self.hand_over(handover)
        return self._reload()

    def probe(self) -> None:
        """Raise StateError if a checkpoint could not be saved."""
        if self.file:
            with self._saving():
                files.probe(self.file)

    def _reload(self) -> int:
        with self._lock():
            try:
                note = files.read(self.file, MAX_SMALL_FILE) if self.file else None
                if note is not None and note != self._saved:
                    self._take(read_checkpoint(note, self._open_saved))
                    self._saved = note
            except (OSError, ProofError) as error:
                kind = _UnknownKey if isinstance(error, ProofError) and error.code == "signature" else StateError
                raise kind(
                    f"cannot use the checkpoint saved in {self.file}: {error}. "
                    "Check log_key. Remove the file only if you accept any history."
                ) from error
            return self.newest.size if self.newest else 0

    def _take(self, saved: Checkpoint) -> None:
        if self.newest is None or saved.size > self.newest.size:
            self.newest = saved
        elif saved.size == self.newest.size and saved != self.newest:
            raise self.fork(self.newest, saved)

    def advance(self, old: Checkpoint | None, new: Checkpoint) -> bool:
        """Save a checkpoint that extends `old`. Return False if `old` is no longer the newest."""
        with self._saving():
            size = self._reload()
            if self.newest != old:
                return False
            if new.size > size:
                # A crash before this line forgets a checkpoint under which nothing was returned yet.
                if self.file:
                    files.replace(self.file, new.note, self._synced)
                self.newest, self._saved = new, new.note
            return True

    def hand_over(self, handover: bytes) -> None:
        """Save a verified handover before anything that the new key has signed is trusted."""
        with self._saving():
            successor = self.verifier.follow(handover)
            if self.file:
                files.replace(self._sibling(".handover"), handover)
            self.verifier = successor

    def fork(self, known: Checkpoint, shown: Checkpoint, proof: bytes | None = None) -> ForkError:
        """Save the evidence of two histories, and return the error. Without a proof, both have the same size."""
        proof = proof or proof_of_itself(shown)
        paths = [self._sibling(f".fork-{known.size}-{shown.size}.{part}") for part in ("known", "proof")]
        saved, where = False, "keep this exception's known and proof as evidence"
        try:
            if self.file and not paths[1].exists():
                files.replace(paths[0], known.note)
                files.replace(paths[1], proof)
            saved = self.file is not None
        except OSError as cause:  # a full disk must not hide the fork
            where += f", because saving them failed: {cause}"
        if saved:
            where = f"the evidence is in {paths[0]} and {paths[1]}"
        error = ForkError(f"the log {known.origin} has signed two histories; warn others who rely on it; {where}")
        error.known, error.shown, error.proof = known.note, shown.note, proof
        error.files = tuple(map(str, paths)) if saved else ()
        return error
