"""The entry point."""

import re
import ssl
from collections.abc import Callable, Iterable
from contextlib import AbstractContextManager
from typing import Any, TypeVar

from ._collections import Cell, List, Map
from ._connection import Connection
from ._gateway import Gateway
from ._locks import Lease, Locks
from ._machine import Machine
from ._queue import Queue
from ._transaction import Transaction, transact

R = TypeVar("R")


class Client(AbstractContextManager["Client"]):
    """Talks to the gateways of one group, and fails over between them. Threads and forked children can share it.

    `urls` can be one string with commas. A `token` function is called for each request. `timeout` is the limit of each
    call in seconds, including resends, and is at most 60.
    """

    def __init__(
        self,
        urls: str | Iterable[str],
        token: str | Callable[[], str],
        *,
        timeout: float = 10,
        ssl_context: ssl.SSLContext | None = None,
    ) -> None:
        names = re.findall(r"[^\s,]+", urls if isinstance(urls, str) else ",".join(urls))
        if not names:
            raise ValueError("`urls` is empty: is its variable set?")
        if not 0 < timeout <= 60:
            raise ValueError(f"`timeout` must be above 0 and at most 60 seconds, got {timeout}")
        if not callable(token):
            _check_token(token)

        def get_token() -> str:
            return _check_token(token() if callable(token) else token)

        self._connection = Connection([Gateway(url, get_token, ssl_context) for url in names], timeout)

    def map(self, name: str) -> Map[Any, Any]:
        """To give it types, annotate the variable: `stock: Map[str, int] = shop.map("stock")`."""
        return Map(self._connection, name)

    def cell(self, name: str) -> Cell[Any]:
        return Cell(self._connection, name)

    def list(self, name: str) -> List[Any]:
        return List(self._connection, name)

    def locks(self, name: str) -> Locks:
        return Locks(self._connection, name)

    def queue(self, name: str) -> Queue[Any]:
        return Queue(self._connection, name)

    def machine(self, name: str) -> Machine:
        """Opens a group with a custom state machine, which the gateway must list in `machines`."""
        return Machine(self._connection, name)

    def transaction(self, run: Callable[[Transaction], R], *, lease: Lease | None = None) -> R:
        """Applies what `run` writes to its argument atomically, and returns its result.

        If an entry that `run` has read in this thread changes meanwhile, it is called again, even if it has raised.
        """
        return transact(self._connection, run, lease)

    def close(self) -> None:
        """Releases the locks, ends the watches and closes the connections. Stop the workers first."""
        self._connection.close()

    def __exit__(self, *_: object) -> None:
        self.close()


def _check_token(token: object) -> str:
    # A token from a file usually ends with a line break.
    text = token.strip() if isinstance(token, str) else ""
    if not re.fullmatch(r"[ -~]+", text):
        raise ValueError("`token` must be a string of printable ASCII characters: is its variable set?")
    return text
