"""Real servers, and a proxy that misbehaves on request."""

import http.client
import json
import os
import random
import socket
import subprocess
import sys
import threading
import time
import unittest
from collections.abc import Callable
from contextlib import ExitStack, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from mosaik import Client

TOKEN = "a-token-for-this-test-only"
COLLECTIONS = ["map:stock", "cell:motd", "list:log", "locks:shipping", "queue:jobs"]
BUILT = ["node", str(Path(__file__).parents[3] / "dist/cli.js")]
COMMAND: list[str] = json.loads(os.environ.get("SERVER_COMMAND", "null")) or BUILT
os.environ["no_proxy"] = "*"

Response = tuple[int, dict[str, str], bytes]


def until(is_true: Callable[[], object]) -> None:
    deadline = time.monotonic() + 60
    while not is_true():
        assert time.monotonic() < deadline, "the condition was not met within a minute"
        time.sleep(0.02)


def free_addresses(count: int) -> list[str]:
    """The ports are below those of outgoing connections, which could take one before its server starts."""
    with ExitStack() as stack:
        listeners: list[socket.socket] = []
        while len(listeners) < count:
            with suppress(OSError):
                address = ("127.0.0.1", random.randrange(10_000, 20_000))
                listeners.append(stack.enter_context(socket.create_server(address)))
        return [f"127.0.0.1:{listener.getsockname()[1]}" for listener in listeners]


def request(url: str, body: Any = None, method: str = "POST") -> Response:
    link = http.client.HTTPConnection(urlsplit(url).netloc, timeout=30)
    try:
        link.request(method, urlsplit(url).path, body and json.dumps(body), {"authorization": f"Bearer {TOKEN}"})
        response = link.getresponse()
        return response.status, {name.lower(): value for name, value in response.getheaders()}, response.read()
    finally:
        link.close()


class Server:
    def __init__(self, address: str, peer: str, peers: list[str]) -> None:
        self.url = f"http://{address}/"
        self._command = [*COMMAND, "serve", "shop", *COLLECTIONS, "--http", address, "--listen", peer]
        self._command += ["--expect", str(len(peers))]
        self._env = {"MOSAIK_HTTP_TOKEN": TOKEN, "MOSAIK_BOOTSTRAP": ",".join(peers), "MOSAIK_LOG": "error"}
        self._env["MOSAIK_SECRET"] = "a-secret-for-this-test-only"
        self.start()

    def start(self) -> None:
        env = {"PATH": os.environ["PATH"], **self._env}
        self.process = subprocess.Popen(self._command, env=env, stdout=subprocess.DEVNULL)

    def is_ready(self) -> bool:
        assert self.process.poll() is None, "the server has exited"
        with suppress(OSError):
            return request(f"{self.url}readyz?group=shop", method="HEAD")[0] == 200
        return False

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


class Proxy(ThreadingHTTPServer):
    """Passes each request to `respond`, which forwards it by default. If that returns `None`, it disconnects."""

    def __init__(self, target: str) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.target, self.url = target, f"http://127.0.0.1:{self.server_port}/"
        self.respond: Callable[[Any], Response | None] = self.forward
        self.paths: list[str] = []
        threading.Thread(target=self.serve_forever, args=[0.02], daemon=True).start()

    def forward(self, body: Any) -> Response:
        return request(self.target, body)

    def once(self, respond: Callable[[Any], Response | None]) -> None:
        def first(body: Any) -> Response | None:
            self.respond = self.forward
            return respond(body)

        self.respond = first


class _Handler(BaseHTTPRequestHandler):
    server: Proxy

    def do_POST(self) -> None:
        self.server.paths.append(self.path)
        with suppress(OSError):
            if response := self.server.respond(json.loads(self.rfile.read(int(self.headers["content-length"])))):
                status, headers, body = response
                self.send_response_only(status)
                for name, value in (headers | {"content-length": str(len(body)), "connection": "close"}).items():
                    # With this header, the client would reuse the closed connection, and lose an attempt.
                    if name != "keep-alive":
                        self.send_header(name, value)
                self.end_headers()
                self.wfile.write(body)


class ClientTest(unittest.TestCase):
    urls: list[str]

    def connect(self, *urls: str, timeout: float = 10) -> Client:
        client = Client(urls, TOKEN, timeout=timeout)
        self.addCleanup(client.close)
        return client

    def proxy(self) -> Proxy:
        proxy = Proxy(self.urls[0])
        self.addCleanup(proxy.server_close)
        self.addCleanup(proxy.shutdown)
        return proxy


class ServerTest(ClientTest):
    """The tests of a class share their servers, and each starts with an empty map."""

    server_count = 1
    servers: list[Server]

    @classmethod
    def setUpClass(cls) -> None:
        addresses = free_addresses(2 * cls.server_count)
        peers, cls.servers = addresses[cls.server_count :], []
        for address, peer in zip(addresses, peers, strict=False):
            cls.servers.append(Server(address, peer, peers))
            cls.addClassCleanup(cls.servers[-1].kill)
        until(lambda: all(server.is_ready() for server in cls.servers))

    def setUp(self) -> None:
        self.urls = [server.url for server in self.servers]
        self.shop = self.connect(*self.urls, timeout=40)
        self.stock = self.shop.map("stock")
        self.stock.clear()

    def spawn(self, code: str) -> "subprocess.Popen[str]":
        """Runs a program in which `shop` is a client."""
        start = f"import sys, time, mosaik\nshop = mosaik.Client({self.urls!r}, {TOKEN!r})\n"
        pipe = subprocess.PIPE
        child = subprocess.Popen([sys.executable, "-u", "-c", start + code], stdin=pipe, stdout=pipe, text=True)
        self.addCleanup(child.__exit__, None, None, None)
        self.addCleanup(child.kill)
        return child


def next_line(child: "subprocess.Popen[str]") -> str:
    assert child.stdout
    return str(child.stdout.readline().strip())
