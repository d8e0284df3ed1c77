"""Witness policies in the format of C2SP tlog-policy (docs/format.md, section 7)."""

from __future__ import annotations

import re

from ..errors import ProofError
from .checkpoint import Checkpoint
from .keys import LOG, MLDSA, NO_MLDSA, SIGNING_KEY_PREFIX, WITNESS, Key
from .reader import decimal, require, show, to_bytes

_MAX_BYTES = 1 << 20
_MAX_ENTRIES = 4096
_CONTROL = re.compile(rb"[\x00-\x08\x0a-\x1f\x7f]")


class Policy:
    """Which logs to trust, and which witnesses must have cosigned their checkpoints.

    The text must be exact. `read_policy` accepts a file as people save it.
    """

    def __init__(self, text: bytes | str) -> None:
        self.logs: list[Key] = []
        self._witnesses: dict[bytes, Key] = {}
        self._groups: dict[bytes, tuple[int, list[bytes]]] = {}
        self._members: set[bytes] = set()
        self._quorum = b""
        data = to_bytes(text)
        require(len(data) <= _MAX_BYTES, "format", "a policy has at most 1 MiB")
        *lines, unfinished = data.split(b"\n")
        require(not unfinished, "format", "the last line of the policy has no line feed; it may be truncated")
        for number, line in enumerate(lines, 1):
            try:
                self._read(line)
            except ProofError as error:
                raise ProofError(f"line {number} of the policy: {error}", error.code) from None
        require(self._quorum, "format", 'the policy has no quorum; write "quorum none" to require no witness')

    @property
    def witnesses(self) -> list[Key]:
        return list(self._witnesses.values())

    def check(self, checkpoint: Checkpoint) -> None:
        """Require the quorum on a checkpoint that was opened with the keys of the witnesses."""
        if self._is_met({line.key for line in checkpoint.signatures if line.checked}):
            return
        signers = {line.key for line in checkpoint.signatures}
        require(not self._is_met(signers), "version", NO_MLDSA)
        missing = ", ".join([show(name) for name, key in self._witnesses.items() if key not in signers][:16])
        raise ProofError(
            f"the checkpoint at size {checkpoint.size} lacks the quorum {show(self._quorum)}; missing: {missing}",
            "quorum",
        )

    def _is_met(self, signers: set[Key | None]) -> bool:
        met = {b"none"} | {name for name, key in self._witnesses.items() if key in signers}
        for name, (threshold, members) in self._groups.items():  # members come before their group
            if len(met.intersection(members)) >= threshold:
                met.add(name)
        return self._quorum in met

    def _read(self, line: bytes) -> None:
        require(not _CONTROL.search(line), "format", "it has a control character")
        word, *rest = line.split() or [b"#"]
        if word.startswith(b"#"):
            return
        require(SIGNING_KEY_PREFIX.encode() not in line, "format", "it has a signing key, which must stay private")
        if word == b"log" and len(rest) in (1, 2):
            self.logs.append(self._new_key(rest[0], self.logs, LOG))
        elif word == b"witness" and len(rest) in (2, 3):
            self._witnesses[self._new_name(rest[0])] = self._new_key(rest[1], self.witnesses, WITNESS, MLDSA)
        elif word == b"group" and len(rest) >= 3:
            self._groups[self._new_name(rest[0])] = self._new_group(rest[1], rest[2:])
        elif word == b"quorum" and len(rest) == 1:
            require(not self._quorum, "format", "it is a second quorum")
            require(rest[0] == b"none" or self._is_defined(rest[0]), "format", f"{show(rest[0])} is not defined above")
            self._quorum = rest[0]
        else:
            raise ProofError("expected log KEY [URL], witness NAME KEY [URL], group NAME K MEMBER... or quorum NAME")
        entries = len(self.logs) + len(self._witnesses) + len(self._groups)
        require(entries <= _MAX_ENTRIES, "format", f"there are more than {_MAX_ENTRIES} logs, witnesses and groups")

    def _is_defined(self, name: bytes) -> bool:
        return name in self._witnesses or name in self._groups

    def _new_name(self, name: bytes) -> bytes:
        require(name != b"none" and not self._is_defined(name), "format", f"the name {show(name)} is taken")
        return name

    def _new_key(self, word: bytes, peers: list[Key], *types: int) -> Key:
        key = Key.parse(word.decode(errors="surrogateescape"))
        require(key.type in types, "format", f"key {key.id} has type {key.type}, expected one of {list(types)}")
        repeated = any(key.public == peer.public for peer in peers)
        ambiguous = any((key.id, key.name) == (other.id, other.name) for other in self.logs + self.witnesses)
        require(not repeated and not ambiguous, "format", f"key {key.id} is already in the policy")
        return key

    def _new_group(self, count: bytes, members: list[bytes]) -> tuple[int, list[bytes]]:
        threshold = {b"any": 1, b"all": len(members)}.get(count) or decimal(count)
        require(1 <= threshold <= len(members), "format", f"a group of {len(members)} cannot require {threshold}")
        for name in members:
            require(self._is_defined(name), "format", f"{show(name)} is not defined above")
            require(name not in self._members, "format", f"{show(name)} is already a member of a group")
            self._members.add(name)
        return threshold, members
