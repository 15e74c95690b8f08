"""Delays the jobs whose handlers were refused because of a deploy, by the same rules as a worker in Node.js."""

import math
import threading
import time

from ._errors import MosaikError, log
from ._time import monotonic

# A deploy is expected to be over this long after a job was due.
_AFTER_DUE = 3600
# A job that starts late, as from a backlog, still gets this long from its first refusal.
_AFTER_REFUSAL = 600
_JOBS_MAX = 16_384
_CAUSES_MAX = 8
# A group stores unlimited attempts as this number.
_UNLIMITED = 2**53 - 1


class DeployPauses:
    def __init__(self, queue: str) -> None:
        self._queue = queue
        self._since: dict[str, float] = {}
        """When each job was first refused on this worker, oldest first."""
        self._last_paused = -math.inf
        self._mutex = threading.Lock()

    def next_pause(self, error: BaseException, key: str, due_at: float, stated_attempts: int | None) -> float | None:
        """Returns for how many seconds to postpone the job, or None if the attempt fails, as it does with a limit."""
        if (stated_attempts or _UNLIMITED) < _UNLIMITED or not _is_deploy_refusal(error):
            return None
        with self._mutex:
            now = monotonic()
            waited = now - self._record_refusal(key, now)
            if waited >= _AFTER_REFUSAL and time.time() - due_at >= _AFTER_DUE:
                return None
            if now - self._last_paused >= _AFTER_REFUSAL:
                log.warning("jobs in %s are postponed for up to an hour: finish the deploy (%s)", self._queue, error)
            self._last_paused = now
        return min(max(1, waited / 2), 60)

    def _record_refusal(self, key: str, now: float) -> float:
        """Returns when the job was first refused. One that does not fit has waited as long as the oldest."""
        while self._since:
            oldest, since = next(iter(self._since.items()))
            if now - since < 2 * _AFTER_DUE:
                if len(self._since) >= _JOBS_MAX:
                    return self._since.get(key, since)
                break
            del self._since[oldest]
        return self._since.setdefault(key, now)


def refusal_backoff(error: BaseException, attempt: int, stated_attempts: int | None) -> float | None:
    """Returns the seconds to wait after a refused attempt of a job with a limit, or None for any other failure.

    The waits add up to an hour, but at least double, or a job with many attempts would fail sooner than usual.
    """
    if stated_attempts is None or not attempt < stated_attempts < _UNLIMITED or not _is_deploy_refusal(error):
        return None
    factor = max(2.0, math.pow(1 + _AFTER_DUE, 1 / (stated_attempts - 1)))
    # Twelve doublings exceed the hour, and a thousand would overflow.
    return min((factor - 1) * factor ** min(attempt - 1, 12), _AFTER_DUE)


def _is_deploy_refusal(error: BaseException | None) -> bool:
    for _ in range(_CAUSES_MAX):
        if error is None:
            break
        # A gateway names `machine-failed` only in the message, and sends a code that makes a client try another one.
        if isinstance(error, MosaikError) and (
            error.code == "command-unsupported" or "`machine-failed`" in error.message
        ):
            return True
        error = error.__cause__
    return False
