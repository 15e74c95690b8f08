import json
import math
import multiprocessing
import pickle
import queue
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from datetime import datetime, timezone
from itertools import count, islice
from typing import Any
from unittest.mock import ANY, patch

from support import TOKEN, Response, ServerTest, request, until

from mosaik import DELETE, BigInt, Change, Client, MosaikError, Opaque, Transaction
from mosaik._turns import HeldTurns, Turn


class Collections(ServerTest):
    def test_map(self) -> None:
        stock = self.stock
        stock["tea"], stock["nothing"] = 3, None
        self.assertEqual((stock["tea"], stock.get("milk", 0), stock.get("nothing", 0)), (3, 0, None))
        self.assertEqual((len(stock), sorted(stock), "nothing" in stock), (2, ["nothing", "tea"], True))
        self.assertEqual([stock.increment("tea", -1), stock.update("tea", lambda left: (left or 0) * 5)], [2, 10])
        entry = stock.entry("tea")
        assert entry
        self.assertEqual([stock.set("tea", 1, if_position=entry.position) for _ in range(2)], [True, False])
        self.assertEqual([stock.delete("nothing"), stock.delete("nothing")], [True, False])
        self.assertRaises(KeyError, lambda: stock["nothing"])
        self.assertTrue(stock.touch("tea", 0.05))
        until(lambda: "tea" not in stock)

    def test_none_as_a_position_is_an_error(self) -> None:
        missing: Any = None
        motd = self.shop.cell("motd")
        for write in (
            lambda: self.stock.set("tea", 1, if_position=missing),
            lambda: self.stock.delete("tea", if_position=missing),
            lambda: motd.set("open", if_position=missing),
            lambda: motd.delete(if_position=missing),
        ):
            self.assertRaisesRegex(MosaikError, "pass 0", write)
        self.assertEqual([self.stock.set("tea", 1, if_position=0) for _ in range(2)], [True, False])

    def test_items_reads_all_pages(self) -> None:
        def fill(transaction: Transaction) -> None:
            for _ in range(400):
                transaction.set(self.stock, f"a{next(numbers)}", 1)

        numbers = iter(range(1200))
        for _ in range(3):
            self.shop.transaction(fill)
        self.stock["b"] = 1
        self.assertEqual(sorted(self.stock.items("a")), sorted((f"a{number}", 1) for number in range(1200)))

    def test_cell_and_list(self) -> None:
        motd, log = self.shop.cell("motd"), self.shop.list("log")
        with motd.watch() as values, log.watch() as changes:
            motd.set("open")
            motd.update(lambda text: f"{text}!")
            self.assertEqual(motd.get(), "open!")
            motd.delete()
            self.assertEqual(list(islice(values, 4)), [None, "open", "open!", None])
            self.assertEqual([log.push(item) for item in "abc"], [1, 2, 3])
            self.assertEqual((list(log), len(log), log.at(-1)), (["a", "b", "c"], 3, "c"))
            self.assertEqual([log.pop(), log.shift(), log.pop(), log.pop()], ["c", "a", "b", None])
            seen = [(change.type, change.key, change.value) for change in islice(changes, 4)]
            self.assertEqual(seen, [("insert", 0, "a"), ("insert", 1, "b"), ("insert", 2, "c"), ("delete", 2, "c")])

    def test_values_survive_a_round_trip(self) -> None:
        values = [
            *(2**53, -(2**70), BigInt(5), 1e16, 0.1, -math.inf, True, "é\u2028\ud800", b"\0\xff"),
            *({1, 2}, {1: "a"}, {"$set": 1}, datetime(2030, 1, 2, 3, 4, 5, 6000, timezone.utc)),
            *(Opaque("$Float32Array", "AAAAAA=="), Opaque("$set", [{"a": 1}]), Opaque("$date", None)),
            *({("EUR", ("USD", 1)): [1]}, {("ada", 7), ()}, {frozenset({(1, 2)})}, Opaque("$set", [[1], [1]])),
        ]
        self.stock["all"] = values
        self.assertEqual(self.stock["all"], values)
        self.assertIsInstance(self.stock["all"][2], BigInt)
        for value in (object(), datetime(2030, 1, 2)):
            self.assertRaisesRegex(MosaikError, "not-encodable", self.stock.set, "bad", value)

    def test_update_keeps_the_values_of_javascript(self) -> None:
        def stored() -> Any:
            return json.loads(request(self.urls[0], {"calls": [["stock", "get", "v"]]})[2])["answers"][0]["result"]

        fields = {"map": Opaque("$map", [["a", 1]]), "set": Opaque("$set", [3, 1, 2]), "large": 1e18}
        self.stock["v"] = {**fields, "none": Opaque("$undefined", True), "cents": BigInt(5)}
        before = stored()
        self.stock.update("v", lambda old: {**(old or {}), "cents": (old or {})["cents"] + 1})
        self.assertEqual(stored(), {**before, "cents": ANY})
        self.assertIsInstance(dict(self.stock)["v"]["cents"], BigInt)

    def test_update_deletes_only_on_request(self) -> None:
        self.stock["order"] = {"paid": True}
        with self.assertRaisesRegex(MosaikError, "returned nothing for an existing entry"):
            self.stock.update("order", lambda old: None)
        self.assertEqual(self.stock["order"], {"paid": True})
        self.assertIsNone(self.stock.update("order", lambda old: DELETE))
        self.assertNotIn("order", self.stock)
        self.assertIsNone(self.stock.update("order", lambda old: None))
        self.assertNotIn("order", self.stock)

    def test_update_returns_the_accepted_value(self) -> None:
        def respond(body: Any) -> Response:
            """Answers like a gateway with a schema, which `mosaik serve` lacks."""
            status, headers, text = proxy.forward(body)
            reply = json.loads(text)
            if body["calls"][0][1] == "transaction":
                reply["answers"][0] |= fields
            return status, headers, json.dumps(reply).encode()

        proxy = self.proxy()
        proxy.respond = respond
        shop = self.connect(proxy.url)
        stock, motd = shop.map("stock"), shop.cell("motd")
        self.addCleanup(motd.delete)
        value = {"sizes": {1}, "extra": True}
        cases: list[tuple[dict[str, Any], Any]] = [
            ({}, value),
            ({"accepted": {"sizes": {"$set": [1]}}}, {"sizes": {1}}),
            ({"accepted": {}}, {}),
        ]
        with shop.locks("shipping").acquire("update") as held:
            for fields, expected in cases:
                for lease in (None, held):
                    with self.subTest(fields=fields, lease=lease):
                        self.assertEqual(stock.update("tea", lambda _: value, lease=lease), expected)
                        self.assertEqual(motd.update(lambda _: value, lease=lease), expected)
                        self.assertIsNone(shop.transaction(lambda tx: tx.set(motd, motd.get()), lease=lease))

    def test_queues_are_looked_up_after_gevent_has_patched_them(self) -> None:
        with patch("queue.SimpleQueue", wraps=queue.SimpleQueue) as patched:
            self.stock.get("tea")
        patched.assert_called()

    def test_a_watch_survives_ctrl_c(self) -> None:
        with self.stock.watch() as changes:
            with patch("http.client.HTTPResponse.readline", side_effect=KeyboardInterrupt):
                self.assertRaises(KeyboardInterrupt, next, changes)
            self.stock["tea"] = 1
            self.assertEqual([change.type for change in islice(changes, 2)], ["reset", "set"])

    def test_mistakes(self) -> None:
        self.assertRaisesRegex(ValueError, "is empty", Client, " ", TOKEN)
        self.assertRaisesRegex(ValueError, "must start with", Client, "localhost:8080", TOKEN)
        self.assertRaisesRegex(ValueError, "token", Client, self.urls, "")
        self.assertRaisesRegex(MosaikError, "not-allowed", self.shop.map("missing").watch)
        with Client(self.urls, f"{TOKEN}-wrong") as wrong, self.assertRaises(MosaikError) as raised:
            wrong.map("stock").set("tea", 1)
        self.assertEqual(pickle.loads(pickle.dumps(raised.exception)).code, "not-allowed")
        with Client(f"{self.urls[0]}, {self.urls[0]}\r\n", lambda: f"{TOKEN}\n") as shop:
            shop.map("stock").set("tea", 1)
        self.assertRaisesRegex(MosaikError, "closed", shop.map("stock").get, "tea")

    def test_watch_marks_the_end_of_its_initial_entries(self) -> None:
        self.stock["tea"], self.stock["milk"] = 1, 1
        with self.stock.watch(prefix="t", initial=True, synced=True) as changes:
            del self.stock["tea"]
            seen = [(change.type, change.key) for change in islice(changes, 3)]
        self.assertEqual(seen, [("set", "tea"), ("synced", None), ("delete", "tea")])

    def test_closing_the_client_ends_a_watch_in_a_different_thread(self) -> None:
        seen: list[Change[str, str]] = []
        with ThreadPoolExecutor() as pool:
            reader = pool.submit(seen.extend, self.stock.watch())
            self.stock["tea"] = "a\u2028b"
            until(lambda: seen)
            self.shop.close()
            reader.result()
        self.assertEqual([change.value for change in seen], ["a\u2028b"])

    def test_transactions_in_threads_sell_each_item_once(self) -> None:
        def sell(transaction: Transaction) -> bool:
            if left := self.stock["tea"]:
                transaction.set(self.stock, "tea", left - 1)
                transaction.increment(self.stock, "sold")
            return bool(left)

        self.stock["tea"] = 10
        with ThreadPoolExecutor(6) as pool:
            sales = sum(pool.map(lambda _: self.shop.transaction(sell), range(16)))
        self.assertEqual((sales, self.stock["tea"], self.stock["sold"]), (10, 0, 10))

    @patch.multiple("mosaik._turns", _TURN_MAX=60, _CALLBACK_MAX=60)
    def test_threads_take_turns_at_an_entry_so_each_runs_at_most_twice(self) -> None:
        def add(old: int | None) -> int:
            runs.append(old)
            if old is None:
                all_have_read.wait(30)
            return (old or 0) + 1

        runs: list[int | None] = []
        all_have_read = threading.Barrier(48)
        with ThreadPoolExecutor(48) as pool:
            sums = sorted(pool.map(lambda _: self.stock.update("tea", add), range(48)))
        self.assertEqual((sums, len(runs)), (list(range(1, 49)), 2 * 48 - 1))

    @patch.multiple("mosaik._turns", _TURN_MAX=60, _CALLBACK_MAX=60)
    def test_waiting_threads_continue_concurrently_once_an_item_has_sold_out(self) -> None:
        def sell(transaction: Transaction) -> int:
            if left := stock["tea"]:
                transaction.set(stock, "tea", left - 1)
            elif next(reruns) > 0:
                are_rerunning.wait(30)
            return int(left)

        def respond(body: Any) -> Response:
            if body["calls"][0][1] == "transaction":
                until(lambda: len(waits.call_args_list) == 4)
            return proxy.forward(body)

        proxy = self.proxy()
        proxy.respond = respond
        shop = self.connect(proxy.url, timeout=40)
        stock, reruns, are_rerunning = shop.map("stock"), count(), threading.Barrier(3)
        self.stock["tea"] = 1
        with patch.object(Turn, "_wait", autospec=True, side_effect=Turn._wait) as waits, ThreadPoolExecutor(5) as pool:
            self.assertEqual(sum(pool.map(lambda _: shop.transaction(sell), range(5))), 1)

    def test_a_thread_that_is_stuck_in_its_turn_does_not_block_the_others(self) -> None:
        with closing(HeldTurns(self.shop._connection.turns, math.inf)) as stuck:
            stuck.take([repr(["stock", "tea"])], 0)
            with patch.object(Turn, "_wait", autospec=True, side_effect=Turn._wait) as waits:
                self.assertEqual((self.stock.update("tea", lambda _: 1), waits.call_count), (1, 1))

    def test_a_thread_has_no_turn_while_its_slow_function_runs(self) -> None:
        def slow(old: int | None) -> int:
            turns.append(len(self.shop._connection.turns))
            time.sleep(0.1)
            if old is None:
                with ThreadPoolExecutor() as pool:
                    pool.submit(self.stock.set, "tea", 1).result()
            return (old or 0) + 1

        turns: list[int] = []
        self.assertEqual((self.stock.update("tea", slow), turns), (2, [0, 0]))

    def test_a_thread_that_waits_at_one_entry_has_no_turn_at_its_others(self) -> None:
        turns = self.shop._connection.turns
        first, both = HeldTurns(turns, math.inf), HeldTurns(turns, math.inf)
        first.take(["total"], 0)

        def wait(turn: Turn, deadline: float) -> bool:
            is_free.append(not any(one._lock.locked() for one in turns.values() if one is not turn))
            return False

        is_free: list[bool] = []
        with patch.object(Turn, "_wait", wait):
            both.take(["item", "total"], 0)
        self.assertEqual(is_free, [True])

    def test_transaction_runs_again_if_it_raised_after_a_stale_read(self) -> None:
        def run(_: Transaction) -> int:
            tea = self.stock.get("tea")
            with ThreadPoolExecutor() as pool:
                pool.submit(self.connect(*self.urls).map("stock").set, "tea", 1, if_position=0).result()
            return int(tea or "not a number")

        self.assertEqual(self.shop.transaction(run), 1)

    def test_transaction_rejects_what_it_cannot_make_atomic(self) -> None:
        def read_own_write(transaction: Transaction) -> None:
            transaction.set(self.stock, "tea", 1)
            self.stock.get("tea")

        for run in (read_own_write, lambda _: self.stock.set("tea", 1), lambda _: len(self.stock)):
            self.assertRaisesRegex(MosaikError, "bad-option", self.shop.transaction, run)
        self.assertNotIn("tea", self.stock)

    def test_forked_children_lose_no_write_and_keep_no_lock(self) -> None:
        def count() -> None:
            assert not lease.is_held
            lease.release()
            for _ in range(10):
                self.stock.increment("count")

        with self.shop.locks("shipping").acquire("fork") as lease:
            self.stock.increment("count")
            children = [multiprocessing.get_context("fork").Process(target=count) for _ in range(3)]
            for child in children:
                child.start()
            for child in children:
                self.stock.increment("count", lease=lease)
                child.join()
        self.assertEqual([child.exitcode for child in children], [0, 0, 0])
        self.assertEqual(self.stock.increment("count"), 35)
