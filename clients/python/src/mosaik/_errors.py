"""The errors of calls."""

import logging
from typing import Any

log = logging.getLogger("mosaik")

# A call without a deadline tries again after these.
TRANSIENT = ("group-offline", "outcome-unknown", "overloaded", "session-expired", "storage-full")


class MosaikError(Exception):
    """A call has failed. `code` is one of mosaik's error codes, and `outcome` is "not-applied" if it had no effect."""

    def __init__(self, code: str, message: str, outcome: str = "not-applied", details: Any = None) -> None:
        super().__init__(code, message, outcome, details)
        self.code, self.outcome, self.details = code, outcome, details or {}
        self.message = message.removesuffix(f" ({code})")

    def __str__(self) -> str:
        return f"{self.message} ({self.code})"


class OutcomeUnknown(MosaikError):
    """A write was sent but not confirmed. It may have been applied, or may still be."""


class LeaseLost(MosaikError):
    """The lock or job may have a different owner by now.

    A write that raises this had no effect. A lock's block raises it with the outcome "unknown", because earlier writes
    in the block may have been applied.
    """


def error_of(code: str, message: str, outcome: str = "not-applied", details: Any = None) -> MosaikError:
    kind = OutcomeUnknown if outcome == "unknown" else LeaseLost if code == "lease-lost" else MosaikError
    return kind(code, message, outcome, details)
