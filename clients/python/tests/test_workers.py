import logging
import signal
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from contextvars import ContextVar
from typing import Any

from support import ServerTest, next_line, until

from mosaik import Client, Job, MosaikError, Postpone, Reject, Worker

WORKER = """
import multiprocessing

def handle(job):
    context = multiprocessing.get_context("fork")
    started = context.Event()
    child = context.Process(target=lambda: [started.set(), time.sleep(30)])
    child.start()
    started.wait()
    child.terminate()
    child.join()
    print("its child exited with", child.exitcode)
    return input()

shop.queue("jobs").worker(handle).run()
"""

logging.getLogger("mosaik").addHandler(logging.NullHandler())


class Workers(ServerTest):
    def setUp(self) -> None:
        super().setUp()
        self.jobs = self.shop.queue("jobs")

    def start(self, handler: Callable[[Job[Any]], object], shop: Client | None = None, **options: Any) -> Worker[Any]:
        worker = (shop or self.shop).queue("jobs").worker(handler, **options)
        self.thread = threading.Thread(target=worker.run, daemon=True)
        self.thread.start()
        self.addCleanup(self.thread.join)
        self.addCleanup(worker.stop)
        return worker

    def wait_for(self, id: str, state: str) -> Any:
        until(lambda: (self.jobs.get(id) or {})["state"] == state)
        return self.jobs.get(id)

    def test_a_job_runs_after_a_failed_one_only_if_its_worker_asks_for_that(self) -> None:
        self.jobs.add("charge", id="charge", delay=60)
        self.jobs.cancel("charge")
        after = [{"queue": "jobs", "id": "charge"}]
        self.jobs._write("add", "ship", id="ship", after=after)
        worker = self.start(lambda job: "ran")
        self.assertEqual(self.wait_for("ship", "failed")["failure"]["reason"], "dependency-failed")
        worker.stop()
        self.thread.join()
        self.jobs._write("add", "notify", id="notify", after=after)
        self.start(lambda job: "ran", run_after_failure=True)
        self.assertEqual(self.wait_for("notify", "done")["result"], "ran")

    def test_get_has_the_idempotency_key_without_listing_it(self) -> None:
        id = self.jobs.add("tea")
        self.start(lambda job: job.idempotency_key)
        key, job = self.jobs.result(id, timeout=30), self.jobs.get(id)
        assert job is not None
        self.assertEqual([job["idempotencyKey"], job.get("idempotencyKey"), job.get("other", 1)], [key, key, 1])
        self.assertNotIn("idempotencyKey", {**job})
        self.assertEqual(job, {**job})
        self.assertRaises(KeyError, lambda: job["other"])

    def test_jobs_run_concurrently_and_write_once(self) -> None:
        def handle(job: Job[int]) -> int:
            barrier.wait()
            job.writes.increment(shop.map("stock"), "sum", job.value)
            return job.value * 2

        proxy, barrier = self.proxy(), threading.Barrier(3)
        proxy.respond = lambda body: proxy.forward(body) and proxy.forward(body)
        shop = self.connect(proxy.url)
        ids = [self.jobs.add(number) for number in (1, 2, 3)]
        self.start(handle, shop, concurrency=3, lease=5)
        self.assertEqual([self.wait_for(id, "done")["result"] for id in ids], [2, 4, 6])
        self.assertEqual(self.stock["sum"], 6)

    def test_a_deploy_uses_no_attempt(self) -> None:
        def handle(job: Job[str]) -> None:
            if not job.progress:
                job.save("refused")
                raise RuntimeError("cannot report") from MosaikError("command-unsupported", "upgrade first")

        for id, attempts in (("a", None), ("b", None), ("once", 1)):
            self.jobs.add(id, id=id, attempts=attempts)
        with self.assertLogs("mosaik") as logs:
            self.start(handle)
            self.assertEqual([self.wait_for(id, "done")["attempts"] for id in "ab"], [1, 1])
        self.wait_for("once", "failed")
        self.assertEqual(sum("finish the deploy" in line for line in logs.output), 1)

    def test_failures(self) -> None:
        def handle(job: Job[str]) -> object:
            if job.value == "reject":
                raise Reject("no-address")
            if job.value == "postpone" and not job.progress:
                job.save("postponed")
                raise Postpone(0.01)
            if job.value == "denied":
                job.writes.increment(self.shop.map("missing"), "tea")
            if job.value == "raise":
                job.writes.increment(self.stock, "failed")
                raise KeyError("email")
            return object() if job.value == "unstorable" else job.attempt

        for value in ("reject", "postpone", "raise", "unstorable"):
            self.jobs.add(value, id=value, attempts=2, backoff=0.01)
        self.jobs.add("denied", id="denied", attempts=1)
        self.start(handle)
        self.assertIn("not-allowed", self.wait_for("denied", "failed")["failure"]["message"])
        self.assertEqual(self.wait_for("postpone", "done")["result"], 1)
        rejected, raised, unstorable = (self.wait_for(id, "failed") for id in ("reject", "raise", "unstorable"))
        self.assertEqual([job["attempts"] for job in (rejected, raised, unstorable)], [1, 2, 1])
        self.assertEqual(rejected["failure"]["reason"], "no-address")
        self.assertIn("KeyError: 'email'", raised["failure"]["message"])
        self.assertNotIn("failed", self.stock)

    def test_a_rejection_is_logged_without_a_traceback(self) -> None:
        def handle(job: Job[str]) -> None:
            raise Reject("card-declined")

        with self.assertLogs("mosaik") as logs:
            self.start(handle)
            self.wait_for(self.jobs.add("soup"), "failed")
        (record,) = (one for one in logs.records if "card-declined" in one.getMessage())
        self.assertIsNone(record.exc_info)

    def test_cancelling_aborts_the_handler_and_frees_its_slot(self) -> None:
        self.start(lambda job: job.aborted.wait() if job.value else "next")
        self.wait_for(self.jobs.add(True, id="cancel"), "running")
        self.assertTrue(self.jobs.cancel("cancel"))
        self.wait_for(self.jobs.add(False), "done")

    def test_sigterm_finishes_the_running_job_and_takes_no_other(self) -> None:
        first, second = self.jobs.add(1), self.jobs.add(2)
        child = self.spawn(WORKER)
        self.assertEqual(next_line(child), "its child exited with -15")
        child.send_signal(signal.SIGTERM)
        self.assertEqual((child.communicate("finished\n")[0], child.returncode), ("", 0))
        self.assertEqual(self.wait_for(first, "done")["result"], "finished")
        self.assertEqual(self.wait_for(second, "waiting")["attempts"], 0)
        self.jobs.cancel(second)

    def test_an_aborted_job_is_handed_back_only_when_its_handler_returns(self) -> None:
        def linger(job: Job[None]) -> None:
            events.append("started")
            job.aborted.wait()
            self.start(lambda job: events.append(f"attempt {job.attempt}"))
            threading.Event().wait(0.5)
            events.append("returned")

        events: list[str] = []
        id, worker = self.jobs.add(None, key="a"), self.start(linger, grace=0)
        until(lambda: events)
        worker.stop()
        self.wait_for(id, "done")
        self.assertEqual(events, ["started", "returned", "attempt 1"])

    def test_an_aborted_handler_can_postpone_its_job(self) -> None:
        def handle(job: Job[None]) -> None:
            worker.stop()
            job.aborted.wait()
            time.sleep(0.1)
            raise Postpone(3600)

        worker = self.start(handle, grace=0)
        id = self.jobs.add(None)
        self.thread.join()
        self.assertEqual((self.jobs.get(id) or {})["state"], "delayed")
        self.jobs.cancel(id)

    def test_run_returns_although_a_handler_hangs(self) -> None:
        def hang(_: Job[None]) -> None:
            started.set()
            release.wait()

        started, release = threading.Event(), threading.Event()
        self.addCleanup(release.set)
        id, worker = self.jobs.add(None), self.start(hang, grace=0)
        self.addCleanup(self.jobs.cancel, id)
        started.wait()
        worker.stop()
        self.thread.join()
        self.assertEqual(self.wait_for(id, "waiting")["attempts"], 0)

    def test_a_worker_that_is_cut_off_aborts_its_job_and_recovers(self) -> None:
        def handle(job: Job[None]) -> int:
            if not job.progress:
                job.save("cut")
                proxy.respond = lambda _: (404, {}, b"")
                job.aborted.wait()
                proxy.respond = proxy.forward
                return 1
            return 2

        proxy = self.proxy()
        self.start(handle, self.connect(proxy.url), lease=5)
        self.assertEqual(self.wait_for(self.jobs.add(None, backoff=0.01), "done")["result"], 2)

    def test_a_failed_save_loses_no_write(self) -> None:
        def handle(job: Job[None]) -> None:
            job.writes.increment(shop.map("stock"), "saved")
            if statuses:
                with suppress(MosaikError):
                    job.save(1)
                statuses.pop()

        proxy, statuses = self.proxy(), list[int]()
        proxy.respond = lambda body: (statuses[0], {}, b"") if body["calls"][0][1] == "save" else proxy.forward(body)
        shop = self.connect(proxy.url, timeout=1)
        self.start(handle, shop, lease=5)
        for count, status in enumerate((413, 503), 1):
            statuses.append(status)
            self.wait_for(self.jobs.add(None), "done")
            self.assertEqual(self.stock.get("saved"), count)

    def test_overlapping_saves_apply_each_write_once(self) -> None:
        def handle(job: Job[None]) -> None:
            job.writes.increment(shop.map("stock"), "shared")
            for progress in range(3):
                pool.submit(job.save, progress)
            is_saving.wait()

        def respond(body: Any) -> Any:
            reply = proxy.forward(body)
            if body["calls"][0][1] == "save":
                is_saving.set()
                time.sleep(0.1)
            return reply

        proxy, is_saving, pool = self.proxy(), threading.Event(), ThreadPoolExecutor(3)
        proxy.respond = respond
        shop = self.connect(proxy.url)
        self.start(handle, shop)
        self.wait_for(self.jobs.add(None), "done")
        pool.shutdown()
        self.assertEqual(self.stock.get("shared"), 1)

    def test_a_wrong_option_is_raised(self) -> None:
        self.assertRaisesRegex(MosaikError, "concurrency", self.jobs.worker(print, concurrency=0).run)
        self.assertRaisesRegex(ValueError, "attempt_timeout", self.jobs.worker, print, attempt_timeout=0)

    def test_a_timed_out_job_restarts_only_when_its_handler_returns(self) -> None:
        def handle(job: Job[None]) -> int:
            events.append(f"attempt {job.attempt}")
            if job.attempt == 1:
                job.writes.increment(self.stock, "late")
                job.aborted.wait()
                until(lambda: (self.jobs.get(job.id) or {}).get("failure"))
                time.sleep(1)
                events.append("returned")
            return job.attempt

        events: list[str] = []
        self.start(handle, concurrency=2, attempt_timeout=0.5)
        self.assertEqual(self.jobs.result(self.jobs.add(None, backoff=0.01)), 2)
        self.assertEqual((events, len(self.stock)), (["attempt 1", "returned", "attempt 2"], 0))

    def test_a_timeout_counts_with_a_gateway_that_cannot_keep_slots(self) -> None:
        def respond(body: Any) -> Any:
            if "keepsSlot" in (options := body["calls"][0][-1]):
                options["unknownOption"] = options.pop("keepsSlot")
            return proxy.forward(body)

        proxy = self.proxy()
        proxy.respond = respond
        self.start(lambda job: job.aborted.wait(), self.connect(proxy.url), attempt_timeout=0.1)
        self.assertEqual(self.wait_for(self.jobs.add(None, attempts=1), "failed")["failure"]["reason"], "timeout")

    def test_a_hung_handler_keeps_its_slot_for_one_more_lease(self) -> None:
        def handle(job: Job[str]) -> object:
            if job.value == "next":
                return sum("slot was freed" in line for line in logs.output)
            hung.append(job)
            return release.wait()

        proxy, release, hung = self.proxy(), threading.Event(), list[Job[str]]()
        self.addCleanup(release.set)
        for cause in ("timeout", "cancel", "lost lease"):
            with self.subTest(cause), self.assertLogs("mosaik") as logs:
                hung.clear()
                limit = 0.5 if cause == "timeout" else None
                worker = self.start(handle, self.connect(proxy.url), lease=5, attempt_timeout=limit)
                id = self.jobs.add("hang", attempts=1)
                until(lambda: hung)
                if cause == "cancel":
                    self.jobs.cancel(id)
                if cause == "lost lease":
                    proxy.respond = lambda _: None
                    self.wait_for(id, "failed")
                    proxy.respond = proxy.forward
                self.assertEqual(self.jobs.result(self.jobs.add("next"), timeout=60), 1)
                self.assertTrue(hung[0].aborted.is_set())
                worker.stop()
                self.thread.join()

    def test_each_handler_gets_a_copy_of_the_context_variables(self) -> None:
        def handle(_: Job[None]) -> list[str]:
            seen = [at_creation.get(), at_run.get()]
            at_run.set("changed")
            return seen

        def run() -> None:
            at_run.set("run")
            worker.run()

        at_creation, at_run = ContextVar("creation", default=""), ContextVar("run", default="")
        at_creation.set("creation")
        worker, thread = self.jobs.worker(handle), threading.Thread(target=run)
        thread.start()
        self.addCleanup(thread.join)
        self.addCleanup(worker.stop)
        for _ in range(2):
            self.assertEqual(self.jobs.result(self.jobs.add(None)), ["creation", "run"])

    def test_waiting_for_a_result(self) -> None:
        def handle(job: Job[str]) -> None:
            if job.value == "reject":
                raise Reject("no-address")

        def recover(_: Any) -> None:
            if len(proxy.paths) > 12:
                proxy.respond = proxy.forward

        proxy, done, cancelled = self.proxy(), self.jobs.add("done"), self.jobs.add("cancelled")
        self.assertRaises(TimeoutError, self.jobs.result, done, timeout=0.1)
        self.jobs.cancel(cancelled)
        self.start(handle)
        proxy.respond = recover
        self.assertIsNone(self.connect(proxy.url, timeout=0.5).queue("jobs").result(done))
        for id, reason in ((self.jobs.add("reject"), "no-address"), (cancelled, "cancelled")):
            with self.assertRaises(MosaikError) as raised:
                self.jobs.result(id)
            error = raised.exception
            self.assertEqual((error.code, error.outcome, error.details["reason"]), ("job-failed", "unknown", reason))
        self.assertRaisesRegex(MosaikError, "result-unavailable", self.jobs.result, "missing")
