"""Proofs of an actor's signature, and of a change of the log's key (docs/format.md, sections 10.9 and 10.10)."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass

from ..errors import NewOriginError, ProofError
from . import canonical as c
from .checkpoint import log_keys
from .keys import LOG, MLDSA, NO_MLDSA, WITNESS, Key
from .merkle import Tree, leaf_hash
from .prooffile import ProofFile
from .reader import Reader, decode64, encode64, id_of, join_lines, require, show
from .records import Record, check_request, ops_of, parse_record
from .results import HandoverResult, Predecessor, Result, SignedResult

_SEQ = c.members({"seq": c.integer})
_NUMBER = c.members({"number": c.integer})
_HEAD: c.Grammar = {"v": c.integer, "kind": c.matching("authority")}
_HOLDER = c.members(
    {
        "roles": c.ascending(c.matching("authority|cosigner|log")),
        "vkey": c.where(c.string, lambda text: Key.split(text).public, "a verifier key"),
    }
)
_BODY: c.Grammar = {"epoch": c.integer, "threshold": c.positive, "keys": c.ascending(_HOLDER, lambda key: key["vkey"])}
_TREE: c.Grammar = {"size": c.integer, "root": c.root}
_PREDECESSOR = c.where(
    c.members({"origin": c.string, **_TREE, "lost?": c.members(_TREE), "reason": c.sized(1, 1024)}),
    lambda p: "lost" not in p or p["lost"]["size"] > p["size"],
    "a lost checkpoint after the recovered one",
)
_AUTHORITY = {1: c.members({**_HEAD, **_BODY}), 2: c.members({**_HEAD, **_BODY, "predecessor": _PREDECESSOR})}
_MAX_PREDECESSORS = 100


def _require_signers(keys: Iterable[Key], threshold: int, message: bytes, sigs: list[c.Fields], seq: int) -> None:
    by_label = {sig["key"]: sig["sig"] for sig in sigs}
    verdicts = [
        (key.public, key.verify(message, by_label[key.label]))
        for key in keys
        if key.type != WITNESS and key.label in by_label
    ]
    valid = len({public for public, verdict in verdicts if verdict})
    unchecked = len({public for public, verdict in verdicts if verdict is None})
    enough = valid + unchecked >= threshold
    require(enough, "signature", f"record {seq} has {valid} valid signatures of the expected keys, not {threshold}")
    require(valid >= threshold, "version", NO_MLDSA)


def _check_origin(origin: str, proof: ProofFile) -> None:
    require(origin == proof.checkpoint.origin, "origin", f"the records are those of the log {show(origin)}")


def verify_signed(proof: ProofFile, actor: Key | None, verify: Callable[[bytes], Result]) -> SignedResult:
    seq = c.parse(_SEQ, proof.subject)["seq"]
    genesis = parse_record(proof.body.line(b"genesis"), "genesis")
    tx = parse_record(proof.body.line(b"record"), "tx")
    require(tx.seq == seq and "sig" in tx.fields, "proof", f"the file does not show a signed record {seq}")
    proof.path.prove_lines([genesis.leaf, tx.leaf])
    if proof.body.skip(b"handover "):
        file = decode64(proof.body.until())
        require(file.startswith(b"graven-proof 1\nclaim handover\n"), "subject", "expected a handover")
        shown = verify(file)
        leads = isinstance(shown, HandoverResult) and shown.predecessors and shown.checkpoint == proof.checkpoint
        require(leads, "proof", "the handover does not lead to the proof's checkpoint")
    else:
        _check_origin(genesis.fields["origin"], proof)
    ops = ops_of(tx, join_lines(proof.body.lines(b"op")))
    check_request(tx, ops)
    if actor:
        message = f"graven/req/v1\n{genesis.fields['vault']}\n{tx.fields['req']}\n".encode()
        _require_signers([actor], 1, message, [tx.fields["sig"]], seq)
    return SignedResult(*proof.head(f"signed:{seq}"), tx, ops, actor is not None)


@dataclass(frozen=True)
class _Authority:
    """An authority document, the record that put it into force, and the message that the record's signatures cover."""

    record: Record
    document: c.Fields
    message: bytes

    def holders(self, role: str) -> list[str]:
        return [key["vkey"] for key in self.document["keys"] if role in key["roles"]]

    def usable_keys(self, role: str) -> list[Key]:
        """The first document may have keys that this verifier cannot use. They count for nothing."""
        keys = []
        for text in self.holders(role):
            with suppress(ProofError):
                keys.append(Key.parse(text))
        return keys

    def require_signers(self, keys: Iterable[Key], threshold: int) -> None:
        _require_signers(keys, threshold, self.message, self.record.fields["sigs"], self.record.seq)


def _read_authority(r: Reader, record: Record, document_id: str, message: bytes) -> _Authority:
    line = r.line(b"document")
    require(id_of(line) == document_id, "proof", f"record {record.seq} does not match its document")
    version = c.members(_HEAD, closed=False)(Reader(line))["v"]
    require(version in _AUTHORITY, "version", f"an authority has the unknown version {version}")
    authority = _Authority(record, c.parse(_AUTHORITY[version], line), message)
    reachable = authority.document["threshold"] <= len(authority.holders("authority"))
    require(reachable, "format", "the threshold of an authority is above the number of its keys")
    return authority


def _check_keys(authority: _Authority, origin: str) -> None:
    keys = [Key.parse(holder["vkey"]) for holder in authority.document["keys"]]
    logs = [(key.type, key.name) for key in authority.usable_keys("log")]
    cosigners = [(key.type, key.name) for key in authority.usable_keys("cosigner")]
    fit = logs == [(LOG, origin)] and cosigners in ([], [(MLDSA, origin)])
    require(fit, "format", "an authority has the wrong keys for its log")
    require(all(key.type != WITNESS for key in keys), "format", "an authority has the key of a witness")
    require(len({(key.type, key.public) for key in keys}) == len(keys), "format", "an authority repeats a key")


class Succession:
    """The authorities of a log from its first record on. Each was signed by the one before it, and by itself."""

    def __init__(self, subject: bytes, r: Reader) -> None:
        number = c.parse(_NUMBER, subject)["number"]
        self._genesis = parse_record(r.line(b"record"), "genesis")
        self._chain = [_read_authority(r, self._genesis, self._genesis.fields["authority"], b"")]
        require("predecessor" not in self._chain[0].document, "format", "the first authority names a predecessor")
        self._origin: str = self._genesis.fields["origin"]
        self._predecessors: list[Predecessor] = []
        while r.more:
            self._chain.append(self._read_next(r))
        require(number == len(self._chain) - 1, "proof", f"the file does not end with authority {number}")

    def _read_next(self, r: Reader) -> _Authority:
        record, before = parse_record(r.line(b"record"), "authority"), self._chain[-1]
        number, document_id = record.fields["number"], record.fields["doc"]
        message = (
            f"graven/authority/v1\n{self._genesis.fields['vault']}\n"
            f"{before.record.seq} {encode64(leaf_hash(before.record.line))}\n"
            f"{c.encode({'number': number, 'doc': document_id})}\n"
        )
        authority = _read_authority(r, record, document_id, message.encode())
        in_order = number == len(self._chain) and record.seq > before.record.seq
        require(in_order, "proof", f"record {record.seq} is out of order")
        if "predecessor" in authority.document:
            self._leave_origin(authority)
        _check_keys(authority, self._origin)
        for signer in (before, authority):
            authority.require_signers(signer.usable_keys("authority"), signer.document["threshold"])
        return authority

    def _leave_origin(self, authority: _Authority) -> None:
        p, seq = authority.document["predecessor"], authority.record.seq
        require((p["origin"], p["size"]) == (self._origin, seq), "format", f"record {seq} continues another log")
        lost_size = p.get("lost", {}).get("size", 0)
        self._predecessors.append(Predecessor(p["origin"], seq, p["root"], lost_size, p["reason"]))
        self._origin = "".join(authority.holders("log")).partition("+")[0]
        used = [loss.origin for loss in self._predecessors]
        require(self._origin not in used, "format", f"the log has used the origin {show(self._origin)} before")
        require(len(used) <= _MAX_PREDECESSORS, "format", "the log has too many origins")

    def _leads_from(self, key: Key) -> bool:
        # Anyone can write a chain that names a known key. So the key itself must have signed its replacement.
        terms = [i for i, authority in enumerate(self._chain) if authority.holders("log")[:1] == [key.text]]
        if not terms:
            return False
        try:
            for successor in self._chain[terms[-1] + 1 :][:1]:
                successor.require_signers([key], 1)
        except ProofError:
            return False
        return True

    def follow(self, keys: Sequence[Key]) -> list[Key]:
        """Replace the known keys of this log by the key that it has now."""
        names = {key.name for key in keys if key.type == LOG}
        for loss in self._predecessors:
            if loss.origin in names and self._origin not in names:
                raise NewOriginError(
                    f"the handover says that the log continues under a new origin after a loss: {loss}. "
                    "To follow it, get the new verifier key from the log's operator, and pass it as log_key.",
                    "origin",
                )
        known = log_keys(keys, self._origin)
        require(any(map(self._leads_from, known)), "signature", "the known key of the log has not signed the handover")
        return [Key.parse(self._chain[-1].holders("log")[0]), *(key for key in keys if key not in known)]

    def prove(self, proof: ProofFile) -> HandoverResult:
        """Prove the chain's records under a checkpoint that was opened with the keys from `follow`."""
        _check_origin(self._origin, proof)
        lines = dict(authority.record.leaf for authority in self._chain)
        proof.path.prove_lines(list(lines.items()))
        for loss in self._predecessors:
            before = Tree(loss.size, proof.path.prove_lines([(loss.size, lines[loss.size]), *lines.items()]))
            require(before.root() == loss.root, "proof", f"record {loss.size} continues from another root")
        number, newest = len(self._chain) - 1, self._chain[-1]
        now = newest.holders("log")[0]
        former = [key.text for authority in self._chain for key in authority.usable_keys("log") if key.text != now]
        head = proof.head(f"handover:{number}")
        return HandoverResult(*head, number, newest.record.seq, now, former, tuple(self._predecessors))
