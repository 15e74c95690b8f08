import json
import os
import socket
import threading
import time
from contextlib import AbstractContextManager
from typing import Any
from unittest.mock import Mock, patch
from urllib.parse import urlsplit

from support import TOKEN, Response, ServerTest, free_addresses

from mosaik import Client, MosaikError, OutcomeUnknown
from mosaik._network import find_proxy

OFFLINE = json.dumps({"error": {"code": "group-offline", "message": "try again"}}).encode()


def wrong_clock(skew: float) -> AbstractContextManager[object]:
    read = time.clock_gettime
    return patch("time.clock_gettime", lambda clock: read(clock) + (skew if clock == time.CLOCK_REALTIME else 0))


class Proxies(ServerTest):
    def setUp(self) -> None:
        super().setUp()
        self.between = self.proxy()
        self.proxied = self.connect(self.between.url).map("stock")

    def drop_reply(self, body: Any) -> None:
        self.between.forward(body)

    def test_a_write_whose_reply_is_lost_applies_once(self) -> None:
        for count in (1, 2):
            self.between.once(self.drop_reply)
            self.assertEqual(self.proxied.increment("tea"), count)

    def test_a_503_proves_nothing(self) -> None:
        self.between.respond = lambda body: self.between.forward(body) and (503, {}, OFFLINE)
        with self.assertRaises(OutcomeUnknown):
            self.connect(self.between.url, timeout=0.3).map("stock").increment("tea")

    def test_a_rejection_after_a_lost_reply_proves_nothing(self) -> None:
        def drop_then_deny(body: Any) -> None:
            self.drop_reply(body)
            self.between.respond = lambda _: (403, {}, b"")

        self.between.respond = drop_then_deny
        self.assertRaises(OutcomeUnknown, self.proxied.increment, "tea")

    def test_which_responses_without_answers_are_proof(self) -> None:
        # The last two are the outcomes for a new client, and for one that a gateway has served.
        for status, sent, code, *outcomes in (
            (413, None, "too-large", "not-applied", "not-applied"),
            (400, "bad-option", "bad-option", "not-applied", "not-applied"),
            (400, "definition-conflict", "definition-conflict", "not-applied", "not-applied"),
            (401, "not-allowed", "not-allowed", "not-applied", "unknown"),
            (403, "not-allowed", "not-allowed", "not-applied", "unknown"),
            (401, None, "not-allowed", "unknown", "unknown"),
            (403, None, "not-allowed", "unknown", "unknown"),
            (403, "access-denied", "access-denied", "unknown", "unknown"),
            (400, "bad-request", "bad-request", "unknown", "unknown"),
            (404, "not-allowed", "not-allowed", "unknown", "unknown"),
            (422, "schema-rejected", "schema-rejected", "unknown", "unknown"),
            (200, "too-large", "too-large", "unknown", "unknown"),
        ):
            body = json.dumps({"error": {"code": sent, "message": "no"}}).encode() if sent else b"<h1>No</h1>"
            for has_worked, outcome in enumerate(outcomes):
                with self.subTest(status=status, sent=sent, has_worked=has_worked):
                    stock = self.connect(self.between.url).map("stock")
                    if has_worked:
                        stock.get("tea")
                    self.between.once(Mock(return_value=(status, {}, body)))
                    with self.assertRaises(MosaikError) as raised:
                        stock.increment("tea")
                    self.assertEqual((raised.exception.code, raised.exception.outcome), (code, outcome))

    def test_a_call_times_out_under_a_frozen_clock(self) -> None:
        def fail_for_a_while(body: Any) -> Response:
            return (503, {}, OFFLINE) if len(self.between.paths) < 12 else self.between.forward(body)

        def frozen_time() -> float:
            """Like freezegun's, it is the real time near the start of a thread."""
            return 1e9 if threading.current_thread() is threading.main_thread() else time.time_ns() / 1e9

        self.between.respond = fail_for_a_while
        with patch("time.monotonic", lambda: 1.0), patch("time.time", frozen_time):
            self.assertRaises(OutcomeUnknown, self.connect(self.between.url, timeout=0.2).map("stock").set, "tea", 1)
            self.assertEqual(self.connect(*self.urls).map("stock").increment("tea"), 1)

    def test_each_address_of_a_host_is_tried(self) -> None:
        # A listener whose backlog is full drops packets, like a host that is down.
        down = socket.create_server(("127.0.0.1", 0), backlog=0)
        self.addCleanup(down.close)
        for _ in range(4):
            waiting = socket.socket()
            self.addCleanup(waiting.close)
            waiting.setblocking(False)
            waiting.connect_ex(down.getsockname())
        ports = [down.getsockname()[1], int(free_addresses(1)[0].split(":")[1]), urlsplit(self.urls[0]).port]
        found = [(socket.AF_INET, socket.SOCK_STREAM, 0, "", ("127.0.0.1", port)) for port in ports]
        with patch("socket.getaddrinfo", return_value=found):
            self.assertEqual(self.connect("http://shop.test").map("stock").increment("tea"), 1)

    def test_a_refused_connection_is_proof(self) -> None:
        with self.assertRaises(MosaikError) as raised:
            self.connect(f"http://{free_addresses(1)[0]}", timeout=0.1).map("stock").increment("tea")
        self.assertEqual((raised.exception.code, raised.exception.outcome), ("group-offline", "not-applied"))

    def test_a_late_copy_does_not_overwrite_a_later_write(self) -> None:
        held: list[Any] = []
        stock = self.connect(self.between.url, timeout=1.5).map("stock")
        stock["tea"] = "first"
        self.between.respond = held.append
        self.assertRaises(OutcomeUnknown, stock.set, "tea", "late")
        self.between.respond = self.between.forward
        stock["tea"] = "last"
        self.between.forward(held[0])
        self.assertEqual(stock["tea"], "last")

    def test_a_late_first_write_does_not_overwrite_a_later_one(self) -> None:
        held: list[Any] = []
        for has_arrived in (False, True):
            stock = self.connect(self.between.url, timeout=1).map("stock")
            self.between.respond = held.append
            self.assertRaises(OutcomeUnknown, stock.set, "tea", "late")
            if has_arrived:
                self.between.forward(held[-1])
            self.between.respond = self.between.forward
            stock["tea"] = "last"
            self.between.forward(held[-1])
            self.assertEqual(stock["tea"], "last")

    def test_a_404_proves_nothing(self) -> None:
        self.between.respond = lambda body: self.between.forward(body) and (404, {}, b"")
        self.assertRaisesRegex(OutcomeUnknown, self.between.url, self.proxied.increment, "tea")

    def test_only_http_proxies_are_accepted(self) -> None:
        for scheme in ("https", "socks5"):
            with patch.dict(os.environ, http_proxy=f"{scheme}://127.0.0.1", no_proxy=""):
                self.assertRaisesRegex(ValueError, "http_proxy", Client, self.urls, TOKEN)

    def test_a_slow_answer_is_still_an_answer(self) -> None:
        second_attempt = threading.Event()

        def answer_late(body: Any) -> Response:
            self.between.respond = lambda _: second_attempt.set()
            second_attempt.wait()
            return self.between.forward(body)

        self.between.respond = answer_late
        self.assertEqual(self.connect(self.between.url, timeout=4).map("stock").increment("tea"), 1)

    def test_wrong_clocks_on_this_host_and_the_proxy_fail_no_write(self) -> None:
        def replace_date(body: Any) -> Response:
            status, headers, text = self.between.forward(body)
            return status, headers | {"date": "Mon, 01 Jan 2001 00:00:00 GMT"}, text

        self.between.respond = replace_date
        for count, skew in enumerate((-600, 600), 1):
            with wrong_clock(skew):
                self.assertEqual(self.connect(self.between.url).map("stock").increment("tea"), count)

    def test_closing_frees_the_last_answer(self) -> None:
        sent: list[Any] = []
        with self.connect(self.between.url) as shop:
            self.between.once(sent.append)
            shop.map("stock").increment("tea")
        self.assertIn(b"session-expired", self.between.forward(sent[0])[2])

    def test_a_token_function_may_fail(self) -> None:
        with Client(self.urls, Mock(side_effect=[OSError, TOKEN, TOKEN])) as shop:
            self.assertEqual(shop.map("stock").increment("tea"), 1)

    def test_retry_after_is_honoured(self) -> None:
        self.between.respond = lambda _: (429, {"retry-after": "30"}, b"")
        self.assertRaisesRegex(MosaikError, "429", self.connect(self.between.url, timeout=0.5).map("stock").get, "tea")
        self.assertEqual(len(self.between.paths), 1)

    def test_a_call_names_a_wrong_url_once_all_are_wrong(self) -> None:
        for status in (301, 404):
            self.between.once(Mock(return_value=(status, {}, b"")))
            self.assertRaisesRegex(MosaikError, f"{self.between.url} .*{status}", self.proxied.get, "tea")
        self.between.respond = lambda _: (404, {}, b"")
        self.assertEqual(self.connect(*[self.between.url] * 5, *self.urls).map("stock").increment("tea"), 1)

    def test_proxy_variables(self) -> None:
        for no_proxy in ("", "127.0.0.1"):
            with patch.dict(os.environ, http_proxy=self.between.url, no_proxy=no_proxy):
                self.connect(*self.urls).map("stock").get("tea")
        self.assertEqual(self.between.paths, self.urls)

    def test_proxy_variables_mean_what_they_mean_to_requests(self) -> None:
        for url, variables, expected in (
            ("http://10.1.2.3", {"no_proxy": "a.test, 10.0.0.0/8"}, None),
            ("http://11.1.2.3", {"no_proxy": "10.0.0.0/8,bad/99,"}, "all"),
            ("http://[::1]:81", {"no_proxy": "::1"}, None),
            ("http://a.shop.test:81", {"no_proxy": "", "NO_PROXY": ".shop.test:81"}, None),
            ("http://a.shop.test:82", {"no_proxy": "shop.test:81"}, "all"),
            ("http://myshop.test", {"no_proxy": "shop.test"}, "all"),
            ("http://shop.test", {"no_proxy": "*"}, None),
            ("http://shop.test", {"https_proxy": "tls"}, "all"),
            ("https://shop.test", {"HTTPS_PROXY": "tls:3128"}, "tls"),
        ):
            with self.subTest(url, **variables), patch.dict(os.environ, variables, clear=True, ALL_PROXY="http://all"):
                proxy = find_proxy(urlsplit(url))
                self.assertEqual(proxy and proxy.hostname, expected)

    def test_a_socks_proxy_for_all_schemes_is_ignored_with_a_warning(self) -> None:
        with patch.dict(os.environ, clear=True, all_proxy="socks5://127.0.0.1"), self.assertLogs("mosaik"):
            self.assertEqual(self.connect(*self.urls).map("stock").increment("tea"), 1)

    def test_a_list_watch_resumes_between_writes(self) -> None:
        def respond(body: Any) -> Response:
            asked.append(body["watch"][1].get("since"))
            headers = {"mosaik-watch": "list", "mosaik-history": "h", "mosaik-position": "1"}
            items, text = streams.pop(0)
            return 200, headers | {"mosaik-earlier-items": str(items)}, text.encode()

        def line(position: int, **fields: bool) -> str:
            return json.dumps({"type": "insert", "index": 0, "value": 0, "position": position, **fields}) + "\n"

        asked: list[int | None] = []
        streams = [(0, "\n" + line(2) + line(3, isPartial=True) + line(3)[:9]), (1, "\n" + line(4)), (1, "\n")]
        self.between.respond = respond
        with self.connect(self.between.url).list("log").watch() as changes:
            seen = [(change.type, change.position) for _, change in zip(range(3), changes, strict=False)]
        self.assertEqual((seen, asked), ([("insert", 2), ("insert", 4), ("reset", 4)], [None, 2, 4]))
