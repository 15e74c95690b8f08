import json
import os
import subprocess
import time
from datetime import datetime, timezone
from pathlib import Path
from typing import Any
from unittest.mock import Mock
from uuid import uuid4

from support import TOKEN, ClientTest, Response, free_addresses, next_line
from test_proxies import wrong_clock

from mosaik import MosaikError, OutcomeUnknown

ROOT = Path(__file__).parents[3]
FROM_SOURCE = ["node", "--import", "tsx", "test/system/tools/clients/till-server.ts"]
COMMAND: list[str] = json.loads(os.environ.get("TILL_COMMAND", "null")) or FROM_SOURCE


class Machines(ClientTest):
    @classmethod
    def setUpClass(cls) -> None:
        env = {"PATH": os.environ["PATH"], "MOSAIK_HTTP_TOKEN": TOKEN}
        server = subprocess.Popen(COMMAND, cwd=ROOT, env=env, stdout=subprocess.PIPE, text=True)
        cls.addClassCleanup(server.__exit__, None, None, None)
        cls.addClassCleanup(server.kill)
        cls.urls = [f"http://127.0.0.1:{int(next_line(server))}/"]

    def setUp(self) -> None:
        self.shop = self.connect(*self.urls, timeout=40)
        self.till = self.shop.machine("till")
        self.between = self.proxy()
        self.proxied = self.connect(self.between.url, timeout=40).machine("till")
        self.key = uuid4().hex
        self.assertIsNone(self.till.execute("reset"))

    def drop_reply(self, body: Any) -> None:
        self.between.forward(body)

    def failure_of(self, call: Any, *args: Any, **options: Any) -> tuple[str, str]:
        with self.assertRaises(MosaikError) as raised:
            call(*args, **options)
        self.assertEqual(isinstance(raised.exception, OutcomeUnknown), raised.exception.outcome == "unknown")
        return raised.exception.code, raised.exception.outcome

    def test_commands_and_queries_return_their_results(self) -> None:
        self.assertEqual([self.till.execute({"pay": 5}) for _ in range(3)], [5, 10, 15])
        self.assertEqual(self.till.query("cents"), 15)
        value = {"bytes": b"\0", "at": datetime(2030, 1, 2, tzinfo=timezone.utc), "large": 2**70, "$set": {1}}
        self.assertEqual(self.till.query({"echo": value}), value)

    def test_errors_say_that_nothing_was_applied(self) -> None:
        for key in (None, "a", "a"):
            options = {"idempotency_key": self.key} if key else {}
            with self.assertRaises(MosaikError) as raised:
                self.till.execute({"pay": -1}, **options)
            error = raised.exception
            self.assertEqual((error.code, error.outcome), ("command-rejected", "not-applied"))
            self.assertEqual(error.details, {"reason": "negative", "data": {"cents": -1}})
        for command, code in (("crash", "command-failed"), ("unknown", "bad-option")):
            for options in ({}, {"idempotency_key": uuid4().hex}):
                self.assertEqual(self.failure_of(self.till.execute, command, **options), (code, "not-applied"))
        self.assertEqual(self.failure_of(self.till.query, "unknown"), ("bad-option", "not-applied"))

    def test_a_rejected_query_has_its_reason(self) -> None:
        with self.assertRaises(MosaikError) as raised:
            self.till.query("secret")
        error = raised.exception
        self.assertEqual((error.code, error.details), ("query-rejected", {"reason": "hidden", "data": 7}))

    def test_a_repeated_key_gets_the_first_result(self) -> None:
        self.between.once(self.drop_reply)
        for till in (self.proxied, self.till):
            self.assertEqual(till.execute({"pay": 5}, idempotency_key=self.key), 5)
        reused = self.failure_of(self.till.execute, {"pay": 6}, idempotency_key=self.key)
        self.assertEqual((reused, self.till.query("cents")), (("key-reused", "not-applied"), 5))

    def test_a_missing_key_is_an_error(self) -> None:
        for key in (None, "", 7):
            failure = self.failure_of(self.proxied.execute, "reset", idempotency_key=key)
            self.assertEqual((failure, self.between.paths), (("bad-option", "not-applied"), []))

    def test_after_a_lost_attempt_no_error_says_that_nothing_was_applied(self) -> None:
        def drop_then(later: Response) -> None:
            def first(body: Any) -> None:
                self.drop_reply(body)
                self.between.respond = Mock(return_value=later)

            self.between.respond = first

        for code in ("bad-option", "command-failed", "command-unsupported", "group-full", "key-reused", "overloaded"):
            answers = [{"error": {"code": code, "message": "no", "outcome": "not-applied"}}]
            drop_then((200, {}, json.dumps({"history": "h", "answers": answers}).encode()))
            till = self.connect(self.between.url, timeout=1).machine("till")
            self.assertEqual(self.failure_of(till.execute, {"pay": 5}, idempotency_key=self.key)[1], "unknown")

    def test_a_refused_connection_is_proof(self) -> None:
        till = self.connect(f"http://{free_addresses(1)[0]}", timeout=0.1).machine("till")
        for options in ({}, {"idempotency_key": self.key}):
            self.assertEqual(self.failure_of(till.execute, "reset", **options), ("group-offline", "not-applied"))

    def test_a_command_without_a_key_runs_at_most_once(self) -> None:
        for count in (1, 2):
            self.between.once(self.drop_reply)
            self.assertEqual(self.failure_of(self.proxied.execute, {"pay": 1}), ("outcome-unknown", "unknown"))
            self.between.once(lambda body: self.between.forward(body) and self.between.forward(body))
            self.assertEqual(self.failure_of(self.proxied.execute, {"pay": 1}), ("outcome-unknown", "unknown"))
            # This request never arrives, so its resend is the first copy.
            self.between.once(lambda _: None)
            self.assertEqual(self.proxied.execute({"pay": 1}), 3 * count)

    def test_a_slow_command_without_a_key_keeps_its_result(self) -> None:
        def delay_reply(body: Any) -> Response:
            response = self.between.forward(body)
            time.sleep(3.5)
            return response

        self.between.once(delay_reply)
        self.assertEqual((self.proxied.execute({"pay": 5}), len(self.between.paths)), (5, 1))

    def test_commands_share_a_session_despite_a_wrong_clock(self) -> None:
        sessions: list[str] = []

        def record(body: Any) -> Response:
            sessions.append(body["session"])
            return self.between.forward(body)

        self.between.respond = record
        with wrong_clock(-3600):
            self.assertEqual([self.proxied.execute({"pay": 1}) for _ in range(2)], [1, 2])
        name = sessions[0].removesuffix(":1")
        self.assertEqual(sessions, [f"{name}:1", f"{name}:1", f"{name}:2"])

    def test_a_transaction_cannot_call_a_state_machine(self) -> None:
        for run in (lambda _: self.till.execute("reset"), lambda _: self.till.query("cents")):
            self.assertEqual(self.failure_of(self.shop.transaction, run), ("bad-option", "not-applied"))
