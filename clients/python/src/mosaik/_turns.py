"""Lets the threads of one client take turns at an entry, because their concurrent changes to it would conflict."""

import os
import threading
from collections.abc import Collection
from weakref import WeakValueDictionary

from ._time import monotonic

# A thread that has had its turn for this long no longer delays the others.
_TURN_MAX = 1
# A slower function takes no turns, because all others would have to wait for it.
_CALLBACK_MAX = 0.05


class Turn:
    """The right to change one entry next."""

    def __init__(self) -> None:
        self._lock, self._taken_at, self._dismissals = threading.Lock(), monotonic(), 0

    def try_acquire(self) -> bool:
        if is_held := self._lock.acquire(blocking=False):
            self._taken_at = monotonic()
        return is_held

    def wait(self, deadline: float) -> tuple[bool, bool]:
        """Returns whether this thread has the turn, and whether another one's has ended."""
        dismissals = self._dismissals
        if not self._wait(deadline):
            return False, False
        self._taken_at = monotonic()
        if dismissals == self._dismissals:
            return True, True
        self._lock.release()
        return False, True

    def release(self, *, passes_on: bool) -> None:
        """Without `passes_on`, as when an item has sold out, all waiting threads continue concurrently."""
        if not passes_on:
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

    def take(self, entries: Collection[str], callback_time: float) -> bool:
        """Returns whether it has waited for another thread's change. A transaction that has a turn never waits."""
        wanted = set(entries if callback_time <= _CALLBACK_MAX else ())
        for entry in self._held.keys() - wanted:
            self._held.pop(entry).release(passes_on=False)
        if self._held:
            return False
        for entry in sorted(wanted):
            # A forked child must not use the locks of its parent's threads.
            turn = self._turns.setdefault((os.getpid(), entry), Turn())
            if not turn.try_acquire():
                self.close(passes_on=True)
                is_held, has_waited = turn.wait(self._deadline)
                if is_held:
                    self._held[entry] = turn
                return has_waited
            self._held[entry] = turn
        return False

    def close(self, *, passes_on: bool = False) -> None:
        while self._held:
            self._held.popitem()[1].release(passes_on=passes_on)
