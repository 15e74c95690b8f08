import json
import os
import socket
import subprocess
import sys
from http.client import HTTPConnection
from pathlib import Path

from support import TOKEN, ServerTest, request, until


class FastApi(ServerTest):
    def serve(self) -> str:
        with socket.create_server(("127.0.0.1", 0)) as listener:
            command = [sys.executable, "-m", "uvicorn", "fastapi_app:app", "--app-dir", str(Path(__file__).parent)]
            command += ["--fd", str(listener.fileno()), "--log-level", "warning"]
            env = {**os.environ, "MOSAIK_URL": self.urls[0], "MOSAIK_HTTP_TOKEN": TOKEN}
            process = subprocess.Popen(command, env=env, pass_fds=[listener.fileno()])
            self.addCleanup(process.wait)
            self.addCleanup(process.kill)
            return f"127.0.0.1:{listener.getsockname()[1]}"

    def post(self, address: str, path: str) -> HTTPConnection:
        link = HTTPConnection(address, timeout=60)
        self.addCleanup(link.close)
        link.request("POST", path)
        return link

    def test_two_processes_hold_a_lock_under_concurrent_and_cancelled_requests(self) -> None:
        def total(event: str) -> int:
            replies = (request(f"http://{address}/events", method="GET") for address in addresses)
            return sum(json.loads(body).get(event, 0) for _, _, body in replies)

        addresses = [self.serve(), self.serve()]
        holder = self.post(addresses[0], "/count?hangs=true")
        until(lambda: total("entered") == 1)
        # The first process gets more waiters than the 32 threads that a default executor has at most.
        links = [self.post(addresses[number % 5 == 0], "/count") for number in range(50)]
        until(lambda: total("started") == 51)
        for link in links[::4]:
            link.close()
        until(lambda: total("cancelled") == 13)
        self.assertEqual(total("entered"), 1)

        holder.close()
        counts = [json.load(link.getresponse()) for number, link in enumerate(links) if number % 4]
        self.assertEqual(sorted(counts), list(range(1, 38)))
        self.assertEqual((total("entered"), total("cancelled"), self.stock["count"]), (38, 14, 37))
        self.shop.locks("shipping").acquire("order", timeout=60).release()
