"""Verifies Graven's proofs without a server. It implements docs/format.md, and opens no connection.

`verify_proof` takes files as people save them. `Verifier` takes the exact bytes, as a server sends them.

    result = verify_proof(Path("build.proof"), Path("log.vkey"), subject=subjects.key("builds/417"), value=data)
"""

from ..errors import ProofError
from . import subjects
from .checkpoint import Checkpoint, Signature
from .policy import Policy
from .reader import id_of
from .records import Op, Record
from .results import (
    ConsistencyResult,
    CountResult,
    HandoverResult,
    HistoryResult,
    KeyResult,
    ListResult,
    OpResult,
    RecordResult,
    Result,
    RowsResult,
    SignedResult,
    StateResult,
    TransitionResult,
    Version,
)
from .saved import read_checkpoint, read_key, read_policy, read_proof, verify_proof
from .verifier import Verifier

__all__ = [
    "Checkpoint",
    "ConsistencyResult",
    "CountResult",
    "HandoverResult",
    "HistoryResult",
    "KeyResult",
    "ListResult",
    "Op",
    "OpResult",
    "Policy",
    "ProofError",
    "Record",
    "RecordResult",
    "Result",
    "RowsResult",
    "Signature",
    "SignedResult",
    "StateResult",
    "TransitionResult",
    "Verifier",
    "Version",
    "id_of",
    "read_checkpoint",
    "read_key",
    "read_policy",
    "read_proof",
    "subjects",
    "verify_proof",
]
