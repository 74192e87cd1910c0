"""PhotonDB inside Python.

    with photondb.open("data") as db:
        db.run("id => r.table('films').get(id)", 7)
"""

from ._cursor import Cursor
from ._database import Address, Database, Session, open
from ._errors import (
    ClosedError,
    CredentialError,
    DeniedError,
    Error,
    ForkedError,
    LockedError,
    PanicError,
    QueryError,
    UnreachableError,
)
from ._sync import RejectedWrite, Sync, SyncOptions, SyncStatus
from ._tree import Tree, TreeEvent

__all__ = [
    "Address",
    "ClosedError",
    "CredentialError",
    "Cursor",
    "Database",
    "DeniedError",
    "Error",
    "ForkedError",
    "LockedError",
    "PanicError",
    "QueryError",
    "RejectedWrite",
    "Session",
    "Sync",
    "SyncOptions",
    "SyncStatus",
    "Tree",
    "TreeEvent",
    "UnreachableError",
    "open",
]
