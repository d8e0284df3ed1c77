"""A client for Graven, the tamper-evident database, that does not trust the server.

    ledger = Client(url, token=token, log_key=key)
    receipt = ledger.put("builds/417", data)
    ledger.get("builds/417").value  # verified, or it raises

Every answer comes with a proof under a checkpoint that the log has signed. The client verifies the proof, checks that
it is about the request, and checks that the checkpoint extends the newest one that it has saved. `graven.verify`
verifies proof files without a server.
"""

from .client import Client
from .entries import Entry
from .errors import (
    AccessError,
    ConflictError,
    ErasedError,
    ForkError,
    GravenError,
    LostError,
    MisfiledError,
    NewOriginError,
    NoEventsError,
    NotFoundError,
    ProofError,
    ServerError,
    StateError,
    TransportError,
    UnavailableError,
    UndecidedError,
    UndeliveredError,
    UnverifiedError,
    UsedIdError,
    VerificationError,
)
from .events.append import Appended
from .events.handler import EventHandler
from .events.search import EventSearch, Match, SearchResult
from .events.watch import WatchedEvent
from .events.writer import EventWriter
from .find import Hit
from .transaction import Condition, Receipt, Tx
from .verify import Checkpoint, Op, Record, id_of, subjects, verify_proof
from .watch import Change

__all__ = [
    "AccessError",
    "Appended",
    "Change",
    "Checkpoint",
    "Client",
    "Condition",
    "ConflictError",
    "Entry",
    "ErasedError",
    "EventHandler",
    "EventSearch",
    "EventWriter",
    "ForkError",
    "GravenError",
    "Hit",
    "LostError",
    "Match",
    "MisfiledError",
    "NewOriginError",
    "NoEventsError",
    "NotFoundError",
    "Op",
    "ProofError",
    "Receipt",
    "Record",
    "SearchResult",
    "ServerError",
    "StateError",
    "TransportError",
    "Tx",
    "UnavailableError",
    "UndecidedError",
    "UndeliveredError",
    "UnverifiedError",
    "UsedIdError",
    "VerificationError",
    "WatchedEvent",
    "id_of",
    "subjects",
    "verify_proof",
]
