import asyncio
import signal
import sys
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from support import ServerTest, next_line, until

from mosaik import Lease, LeaseLost, OutcomeUnknown

HOLDER = """
try:
    with shop.locks("shipping").acquire("paused", lease=5) as lease:
        print(lease.token)
        input()
        shop.map("stock").set("owner", "child", lease=lease)
except mosaik.LeaseLost as error:
    print("lost", error.outcome)
"""

EXITS = """
import asyncio

async def hold():
    async with shop.locks("shipping").acquire_async("exit", lease=300):
        await asyncio.Future()

async def main():
    tasks = [asyncio.create_task(hold()) for _ in range(3)]
    await asyncio.to_thread(input)

asyncio.run(main())
"""


def end_unnoticed(lease: Lease) -> None:
    """As if the holder's clocks had stopped while the lease expired."""
    lease._connection.send(lease._call("release"), session=lease._session, is_write=True)


class Locks(ServerTest):
    def test_threads_take_turns(self) -> None:
        def count(_: int) -> None:
            with locks.acquire("turns") as lease:
                tokens.append(lease.token)
                self.stock.set("count", self.stock.get("count", 0) + 1, lease=lease)

        locks, tokens = self.shop.locks("shipping"), list[int]()
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(count, range(12)))
        self.assertEqual((self.stock["count"], tokens), (12, sorted(set(tokens))))

    def test_a_wait_that_times_out_leaves_no_claim(self) -> None:
        locks = self.shop.locks("shipping")
        with locks.acquire("busy"):
            self.assertIsNone(locks.try_acquire("busy"))
            self.assertRaises(TimeoutError, locks.acquire, "busy", timeout=0.1)
        self.assertIsNotNone(locks.try_acquire("busy"))
        self.shop.close()
        self.assertIsNotNone(self.connect(*self.urls).locks("shipping").try_acquire("busy"))

    def test_a_request_that_arrives_after_its_withdrawal_leaves_no_claim(self) -> None:
        proxy = self.proxy()
        late: list[Any] = []
        proxy.respond = lambda body: (late.append if body["calls"][0][1] == "acquire" else proxy.forward)(body)
        shop = self.connect(proxy.url)

        def is_free() -> bool:
            # Each write renews all claims of its session.
            shop.map("stock").increment("tea")
            if lease := self.shop.locks("shipping").try_acquire("late"):
                lease.release()
            return lease is not None

        for is_first in (True, False):
            self.assertRaises(OutcomeUnknown, shop.locks("shipping").acquire, "late", lease=5, timeout=0.1)
            self.assertEqual(late[-1]["seq"] == 1, is_first)
            proxy.forward(late[-1])
            until(is_free)

    def test_a_signal_handler_can_close_the_client_during_a_fenced_write(self) -> None:
        proxy = self.proxy()
        shop = self.connect(proxy.url)
        lease = shop.locks("shipping").acquire("signal")

        def leave(*_: object) -> None:
            shop.close()
            sys.exit()

        self.addCleanup(signal.signal, signal.SIGTERM, signal.signal(signal.SIGTERM, leave))
        proxy.once(lambda _: signal.pthread_kill(threading.main_thread().ident or 0, signal.SIGTERM))
        self.assertRaises(SystemExit, shop.map("stock").set, "tea", 1, lease=lease)
        self.assertTrue(lease.lost.is_set())
        self.assertIsNotNone(self.shop.locks("shipping").try_acquire("signal"))

    def test_retry_after_does_not_outlast_a_lease(self) -> None:
        proxy = self.proxy()
        with self.connect(proxy.url).locks("shipping").acquire("pause", lease=5) as lease:
            proxy.once(lambda _: (429, {"retry-after": "30"}, b""))
            until(lambda: len(proxy.paths) > 2 or not lease.is_held)
            self.assertTrue(lease.is_held)

    def test_only_a_holder_that_can_renew_keeps_its_lock(self) -> None:
        proxy, locks = self.proxy(), self.shop.locks("shipping")
        kept = locks.acquire("kept", lease=5)
        child = self.spawn(HOLDER)
        token = int(next_line(child))
        child.send_signal(signal.SIGSTOP)
        with (
            self.assertRaises(LeaseLost),
            self.connect(proxy.url, timeout=1).locks("shipping").acquire("cut", lease=5) as cut,
        ):
            proxy.respond = lambda _: None
            with locks.acquire("cut"):
                self.assertTrue(cut.lost.is_set())
        with locks.acquire("paused") as lease:
            self.assertGreater(lease.token, token)
            child.send_signal(signal.SIGCONT)
            self.assertEqual(child.communicate("\n")[0], "lost unknown\n")
        self.assertTrue(self.stock.set("kept", 1, lease=kept))
        self.assertEqual(list(self.stock), ["kept"])

    def test_every_fenced_write_raises_if_the_group_has_ended_the_lease(self) -> None:
        stock, log = self.stock, self.shop.list("log")
        writes: list[Callable[[], object]] = [
            lambda: stock.set("tea", 2, lease=lease),
            lambda: stock.set("milk", 2, if_position=0, lease=lease),
            lambda: stock.increment("tea", lease=lease),
            lambda: stock.update("tea", lambda _: 2, lease=lease),
            lambda: stock.touch("tea", 1, lease=lease),
            lambda: stock.delete("tea", lease=lease),
            lambda: stock.clear(lease=lease),
            lambda: log.push(1, lease=lease),
            lambda: log.pop(lease=lease),
            lambda: self.shop.transaction(lambda transaction: transaction.delete(stock, "tea"), lease=lease),
        ]
        stock["tea"] = 1
        for write in writes:
            lease = self.shop.locks("shipping").acquire("fence")
            self.assertFalse(stock.delete("missing", lease=lease))
            end_unnoticed(lease)
            self.assertRaises(LeaseLost, write)
            self.assertFalse(lease.is_held)
        self.assertEqual((dict(stock.items()), len(log)), ({"tea": 1}, 0))

    def test_a_lost_lock_says_nothing_about_the_writes_in_its_block(self) -> None:
        def write_twice(lease: Lease) -> None:
            self.stock.increment("charged", lease=lease)
            end_unnoticed(lease)
            self.stock.increment("charged", lease=lease)

        def notice(lease: Lease) -> None:
            self.assertEqual(outcome_of(lambda: write_twice(lease)), "not-applied")

        def outcome_of(run: Callable[[], object]) -> str:
            with self.assertRaises(LeaseLost) as raised:
                run()
            return raised.exception.outcome

        def hold() -> None:
            with locks.acquire("block") as lease:
                block(lease)

        async def hold_async() -> None:
            async with locks.acquire_async("block") as lease:
                block(lease)

        locks = self.shop.locks("shipping")
        for block in (write_twice, notice):
            with self.subTest(block.__name__):
                self.assertEqual([outcome_of(hold), outcome_of(lambda: asyncio.run(hold_async()))], ["unknown"] * 2)
        self.assertEqual(self.stock["charged"], 4)

    def test_tasks_take_turns_with_one_thread_in_the_default_executor(self) -> None:
        async def count() -> None:
            async with locks.acquire_async("tasks") as lease:
                value = await asyncio.to_thread(self.stock.get, "count", 0)
                await asyncio.to_thread(self.stock.set, "count", value + 1, lease=lease)

        async def main() -> None:
            asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(1))
            await asyncio.gather(*(count() for _ in range(12)))
            with self.assertRaises(KeyError):
                async with locks.acquire_async("tasks"):
                    with self.assertRaises(TimeoutError):
                        async with locks.acquire_async("tasks", timeout=0.1):
                            self.fail("the lock has two holders")
                    raise KeyError
            self.assertIsNotNone(locks.try_acquire("tasks"))

        locks = self.shop.locks("shipping")
        asyncio.run(main())
        self.assertEqual(self.stock["count"], 12)

    def test_a_task_that_is_cancelled_during_any_request_leaves_no_claim(self) -> None:
        async def hold() -> None:
            async with self.connect(proxy.url).locks("shipping").acquire_async(method, lease=300):
                pass

        def respond(body: Any) -> Any:
            if body["calls"][0][1] == method and not arrived.is_set():
                arrived.set()
                cancelled.wait()
            reply = proxy.forward(body)
            if body["calls"][0][1] == "release":
                released.set()
            return reply

        async def cancel() -> None:
            task = asyncio.create_task(hold())
            await asyncio.to_thread(arrived.wait)
            task.cancel()
            await asyncio.wait([task])
            self.assertTrue(task.cancelled())

        proxy, locks = self.proxy(), self.shop.locks("shipping")
        proxy.respond = respond
        for method in ("acquire", "renew", "release"):
            arrived, cancelled, released = threading.Event(), threading.Event(), threading.Event()
            holder = locks.acquire(method) if method == "renew" else None
            asyncio.run(cancel())
            if holder:
                # A waiter leaves the line while the lock is still held, and without the answer to its request.
                until(released.is_set)
                holder.release()
            cancelled.set()
            until(released.is_set)
            self.assertIsNotNone(locks.try_acquire(method))

    def test_a_program_that_exits_releases_the_locks_of_its_tasks(self) -> None:
        def is_held() -> bool:
            if lease := locks.try_acquire("exit"):
                lease.release()
            return not lease

        locks, child = self.shop.locks("shipping"), self.spawn(EXITS)
        until(is_held)
        child.communicate("\n")
        self.assertEqual((child.returncode, is_held()), (0, False))
