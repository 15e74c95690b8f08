"""Implements `Driver` of test/system/tools/clients/driver.ts, for the scenarios that both clients must pass.

It reads lines of `[id, settings, method, arguments]`, and answers each with a line of `[id, error, result]`.
"""

import json
import logging
import re
import sys
import threading
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack
from typing import Any

import mosaik


class Run:
    def __init__(self) -> None:
        self.job: Future[mosaik.Job[Any]] = Future()
        self.ending: Future[str] = Future()


class Driver:
    def __init__(self, settings: dict[str, Any]) -> None:
        self.thread = ThreadPoolExecutor(1)
        self._client = mosaik.Client(settings["urls"], settings["token"], timeout=settings["timeoutMs"] / 1000)
        self._key, self._duration = settings["key"], settings["leaseMs"] / 1000
        self._stock, self._locks = self._client.map("stock"), self._client.locks("shipping")
        self._queue = self._client.queue(settings["queue"])
        self._lease: mosaik.Lease | None = None
        self._block = ExitStack()
        self._worker: mosaik.Worker[Any] | None = None
        self._runs: dict[int, Run] = {}
        self._count, self._counting = 0, threading.Lock()

    def get(self) -> Any:
        return self._stock.get(self._key)

    def set(self, value: Any) -> None:
        self._stock.set(self._key, value)

    def increment(self) -> Any:
        return self._stock.increment(self._key)

    def transact(self) -> None:
        self._client.transaction(lambda writes: writes.increment(self._stock, self._key), lease=self._lease)

    def close(self) -> None:
        self.stop()
        self._client.close()

    def enter(self) -> int:
        self._lease = self._block.enter_context(self._locks.acquire(self._key, lease=self._duration))
        return self._lease.token

    def leave(self, how: str) -> None:
        with self._block:
            if how == "throw":
                raise RuntimeError("no stock")

    def until_lost(self) -> None:
        assert self._lease
        self._lease.lost.wait()

    def try_acquire(self) -> bool:
        return self._locks.try_acquire(self._key, lease=self._duration) is not None

    def work(self, settings: dict[str, Any]) -> None:
        if "attemptTimeoutMs" in settings:
            settings["attempt_timeout"] = settings.pop("attemptTimeoutMs") / 1000
        self._worker = self._queue.worker(self._handle, lease=self._duration, **settings)
        self._stopped = ThreadPoolExecutor(1).submit(self._worker.run)

    def started(self, run: int) -> dict[str, Any]:
        job = self._run(run).job.result()
        return {"id": job.id, "attempt": job.attempt, "progress": job.progress}

    def run_count(self) -> int:
        return self._count

    def save(self, run: int, progress: Any) -> None:
        job = self._run(run).job.result()
        job.writes.increment(self._stock, self._key)
        job.save(progress)

    def until_aborted(self, run: int) -> None:
        self._run(run).job.result().aborted.wait()

    def end(self, run: int, how: str) -> None:
        self._run(run).ending.set_result(how)

    def stop(self) -> None:
        if self._worker:
            self._worker.stop()

    def until_stopped(self) -> None:
        self._stopped.result()

    def _run(self, number: int) -> Run:
        return self._runs.setdefault(number, Run())

    def _handle(self, job: mosaik.Job[Any]) -> object:
        with self._counting:
            run = self._run(self._count)
            self._count += 1
        run.job.set_result(job)
        match run.ending.result():
            case "throw":
                raise RuntimeError("no paper")
            case "reject":
                raise mosaik.Reject("no-address")
            case "refuse":
                raise mosaik.MosaikError("command-unsupported", "upgrade first")
            case "postpone":
                raise mosaik.Postpone(0)
            case "count":
                job.writes.increment(self._stock, self._key)
                return None
            case how:
                return "sent" if how == "return" else self._handle


def main() -> None:
    drivers: dict[int, Driver] = {}
    printing = threading.Lock()

    def answer(*fields: object) -> None:
        with printing:
            print(json.dumps(fields), flush=True)

    def call(id: int, driver: Driver, method: str, arguments: list[Any]) -> None:
        try:
            answer(id, None, getattr(driver, re.sub("([A-Z])", r"_\1", method).lower())(*arguments))
        except mosaik.MosaikError as error:
            answer(id, {"code": error.code, "outcome": error.outcome, "message": str(error)}, None)
        except Exception as error:
            if str(error) != "no stock":
                logging.exception("%s failed", method)
            answer(id, {"code": "other", "outcome": None}, None)

    logging.getLogger("mosaik").setLevel(logging.ERROR)
    answer(0, None, None)
    for line in sys.stdin:
        id, settings, method, arguments = json.loads(line)
        driver = drivers[settings["id"]] = drivers.get(settings["id"]) or Driver(settings)
        thread = ThreadPoolExecutor(1) if method == "close" else driver.thread
        thread.submit(call, id, driver, method, arguments)


if __name__ == "__main__":
    main()
