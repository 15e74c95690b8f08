"""Durations, which are in seconds here and in milliseconds in the protocol."""

import math
import random
import sys
import time

# freezegun also replaces a module's variables, but not what they contain.
_ORIGINALS = {"monotonic": time.monotonic, "time": time.time}


def monotonic() -> float:
    """Keeps running while an application's tests replace `time.monotonic`, as freezegun does, so timeouts still end."""
    if sys.platform == "win32":
        return _ORIGINALS["monotonic"]()
    return time.clock_gettime(time.CLOCK_MONOTONIC)


def wall_time() -> float:
    """freezegun's `time.time` depends on the call stack, so two threads would disagree about it."""
    if sys.platform == "win32":
        return _ORIGINALS["time"]()
    return time.clock_gettime(time.CLOCK_REALTIME)


class Stopwatch:
    """Reads both clocks, because the monotonic one stops while the host sleeps, and the other can be set back."""

    def __init__(self) -> None:
        self._monotonic, self._wall = monotonic(), wall_time()

    @property
    def elapsed(self) -> float:
        return max(monotonic() - self._monotonic, wall_time() - self._wall)

    def lease_left(self, lease: float) -> float:
        """How long a lease that was requested at the start is safe. The margin is for a leader with a faster clock."""
        return max(0.0, 0.9 * lease - self.elapsed)


def backoff(failures: int) -> float:
    return random.uniform(0.5, 1) * min(0.005 * 2.0 ** min(failures, 10), 1)


def ms(seconds: float | None) -> int | None:
    return None if seconds is None else math.ceil(seconds * 1000)
