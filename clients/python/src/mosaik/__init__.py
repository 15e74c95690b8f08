"""Replicated maps, locks, job queues and state machines, through a mosaik gateway. Start with `Client`."""

from ._client import Client
from ._collections import DELETE, Cell, Entry, List, Map
from ._errors import LeaseLost, MosaikError, OutcomeUnknown
from ._locks import Lease, Locks
from ._machine import Machine
from ._queue import Queue
from ._transaction import Transaction
from ._values import BigInt, Opaque
from ._watch import Change, Watch
from ._worker import Job, Postpone, Reject, Worker

__all__ = [
    "DELETE",
    "BigInt",
    "Cell",
    "Change",
    "Client",
    "Entry",
    "Job",
    "Lease",
    "LeaseLost",
    "List",
    "Locks",
    "Machine",
    "Map",
    "MosaikError",
    "Opaque",
    "OutcomeUnknown",
    "Postpone",
    "Queue",
    "Reject",
    "Transaction",
    "Watch",
    "Worker",
]
