"""Job queues."""

import math
import time
from collections.abc import Callable
from typing import Any, Generic, TypeVar, cast

from ._collections import Collection
from ._errors import TRANSIENT, MosaikError
from ._time import backoff, monotonic, ms
from ._transaction import check_no_transaction
from ._worker import Job, Worker

V = TypeVar("V")


class _JobInfo(dict[str, Any]):
    """`idempotencyKey` can be looked up but is not an item, so `==`, `**job` and JSON are the same in every release."""

    def __init__(self, fields: dict[str, Any], idempotency_key: str) -> None:
        super().__init__(fields)
        self._unlisted = {"idempotencyKey": idempotency_key}

    def __missing__(self, name: str) -> str:
        return self._unlisted[name]

    def get(self, name: str, default: Any = None, /) -> Any:
        return super().get(name, self._unlisted.get(name, default))

    def __reduce__(self) -> tuple[Any, ...]:
        return dict, (dict(self),)


class Queue(Collection, Generic[V]):
    def add(
        self,
        value: V,
        *,
        id: str | None = None,
        key: str | None = None,
        priority: int | None = None,
        delay: float | None = None,
        attempts: int | None = None,
        backoff: float | None = None,
    ) -> str:
        """Returns the job's id. Adds nothing if a job with this `id` exists. Jobs with one `key` run one at a time."""
        job = self._write(
            "add", value, id=id, key=key, priority=priority, delayMs=ms(delay), attempts=attempts, backoffMs=ms(backoff)
        )
        return str(job["id"])

    def get(self, id: str) -> dict[str, Any] | None:
        """The job's `state`, `value`, `result`, `failure` and more, with the names that they have in JavaScript.

        `job["idempotencyKey"]` is not listed among the items.
        """
        answer = self._ask("get", id)
        if answer.idempotency_keys:
            return _JobInfo(answer.result, answer.idempotency_keys[0])
        return cast("dict[str, Any] | None", answer.result)

    def result(self, id: str, *, timeout: float = math.inf) -> Any:
        """Waits through retries and outages until the job is done, and returns its result.

        Raises `job-failed` if the job has failed or was cancelled, `result-unavailable` if the queue does not have it,
        and `TimeoutError` after `timeout`, which does not cancel the job.
        """
        check_no_transaction("a transaction cannot wait for a job")
        deadline, polls = monotonic() + timeout, 0
        while True:
            try:
                limit = min(self._connection.timeout, max(deadline - monotonic(), 1))
                job = self._connection.send([self.name, "get", id], timeout=limit).result
            except MosaikError as error:
                if error.code not in TRANSIENT:
                    raise
                if monotonic() >= deadline:
                    raise TimeoutError(f"cannot read the job {id} of {self.name}: {error}") from error
            else:
                if job is None:
                    message = f"the job {id} of {self.name} was never added, or is no longer kept (see `keepDoneMs`)"
                    raise MosaikError("result-unavailable", message, "unknown")
                if job["state"] in ("failed", "cancelled"):
                    failure = job["failure"]
                    message = f"the job {id} of {self.name} failed ({failure['reason']}): {failure['message']}"
                    raise MosaikError("job-failed", message, "unknown", {"id": id, **failure})
                if job["state"] == "done":
                    return job.get("result")
                if monotonic() >= deadline:
                    raise TimeoutError(f"the job {id} of {self.name} is still {job['state']} after {timeout} seconds")
            polls += 1
            time.sleep(max(min(backoff(polls), deadline - monotonic()), 0))

    def counts(self) -> dict[str, int]:
        """The number of jobs in each state."""
        return dict(self._read("counts"))

    def cancel(self, id: str) -> bool:
        return bool(self._write("cancel", id))

    def retry(self, id: str) -> bool:
        return bool(self._write("retry", id))

    def worker(
        self,
        handler: Callable[[Job[V]], object],
        *,
        concurrency: int = 1,
        attempts: int | None = None,
        lease: float = 15,
        grace: float = 25,
        attempt_timeout: float | None = None,
        run_after_failure: bool = False,
    ) -> Worker[V]:
        """Call `run` on the result. What `handler` returns is the job's result, and if it raises, the job is retried.

        The group reassigns the jobs after `lease` seconds without contact. At shutdown, jobs get `grace` seconds.
        An attempt fails after `attempt_timeout` seconds. Each handler gets a copy of the caller's context variables.
        `attempts` defaults to 5. A run that a deploy refuses uses one only if the job or the worker states `attempts`.
        A job fails without running if a job in its `after` did not succeed, unless `run_after_failure` is set.
        """
        return Worker(
            self._connection,
            self.name,
            handler,
            concurrency,
            attempts,
            lease,
            grace,
            attempt_timeout,
            run_after_failure,
        )
