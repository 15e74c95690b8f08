"""Lets the threads of one client take turns at an entry, because their concurrent changes to it would conflict."""

import os
import threading
from collections.abc import Collection
from weakref import WeakValueDictionary

from ._time import monotonic

# A thread that has had its turn for this long no longer delays the others.
_TURN_MAX = 1


class Turn:
    """The right to change one entry next."""

    def __init__(self) -> None:
        self._lock, self._taken_at, self._dismissals = threading.Lock(), monotonic(), 0

    def acquire(self, deadline: float) -> tuple[bool, bool]:
        """Returns whether this thread has the turn, and whether it has waited for another one's to end."""
        dismissals = self._dismissals
        has_waited = not self._lock.acquire(blocking=False)
        if has_waited and not self._wait(deadline):
            return False, False
        self._taken_at = monotonic()
        if dismissals == self._dismissals:
            return True, has_waited
        self._lock.release()
        return False, has_waited

    def release(self, *, has_changed: bool) -> None:
        """If the entry is unchanged, as when an item has sold out, all waiting threads continue concurrently."""
        if not has_changed:
            self._dismissals += 1
        self._lock.release()

    def _wait(self, deadline: float) -> bool:
        while (left := min(self._taken_at + _TURN_MAX, deadline) - monotonic()) > 0:
            if self._lock.acquire(timeout=left):
                return True
        return False


class HeldTurns:
    """The turns of one transaction. They only save retries, because the group still checks every commit."""

    def __init__(self, turns: "WeakValueDictionary[tuple[int, str], Turn]", deadline: float) -> None:
        self._turns, self._deadline = turns, deadline
        self._held: dict[str, Turn] = {}

    def take(self, entries: Collection[str]) -> bool:
        """Returns whether it has waited for another thread, which has probably changed one of the entries."""
        for entry in self._held.keys() - entries:
            self._held.pop(entry).release(has_changed=False)
        has_waited = False
        for entry in sorted(set(entries) - self._held.keys()):
            # A forked child must not use the locks of its parent's threads.
            turn = self._turns.setdefault((os.getpid(), entry), Turn())
            is_held, has_waited_here = turn.acquire(self._deadline)
            if is_held:
                self._held[entry] = turn
            has_waited |= has_waited_here
        return has_waited

    def close(self, *, has_changed: bool = False) -> None:
        while self._held:
            self._held.popitem()[1].release(has_changed=has_changed)
