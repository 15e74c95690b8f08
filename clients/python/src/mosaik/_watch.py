"""Follows a collection from one gateway to the next."""

import inspect
import json
import os
import threading
from collections.abc import Generator, Iterator
from contextlib import AbstractContextManager, suppress
from dataclasses import dataclass
from http.client import HTTPResponse
from typing import Any, Generic, Literal, TypeVar

from ._connection import Connection
from ._errors import TRANSIENT, MosaikError, error_of, log
from ._gateway import NETWORK_ERRORS, Attempt
from ._time import backoff, monotonic
from ._values import decode

K = TypeVar("K")
V = TypeVar("V")
E = TypeVar("E")

# A gateway sends an empty line every two seconds.
_SILENCE = 6


@dataclass(frozen=True)
class Change(Generic[K, V]):
    """`reset` means that changes were missed: clear your copy of a map, whose entries follow, or read a list again.

    `key` and `value` are `None` for `reset` and `synced`.
    """

    type: Literal["set", "insert", "delete", "reset", "synced"]
    key: K
    value: V
    position: int


class Watch(Iterator[E], AbstractContextManager["Watch[E]"]):
    """Sees every change after its creation, and reconnects until it is closed, which any thread may do."""

    def __init__(self, connection: Connection, name: str, fields: dict[str, Any]) -> None:
        self._connection, self._name, self._fields = connection, name, fields
        self._pid = os.getpid()
        self._closed = threading.Event()
        self._attempt: Attempt | None = None
        self._history: str | None = None
        self._length: int | None = None
        """The length of a list, as far as the events have shown it. -1 if they have not."""
        self._events = self._follow()
        next(self._events)
        connection.closers.add(self.close)

    def __next__(self) -> E:
        if self._pid != os.getpid():
            raise MosaikError("closed", "a watch does not survive `fork`: start a new one in the child")
        if self._closed.is_set():
            raise StopIteration
        # An exception, such as `KeyboardInterrupt`, ends the generator but not the watch.
        if inspect.getgeneratorstate(self._events) == inspect.GEN_CLOSED:
            self._events = self._follow()
        event: E = next(self._events)
        return event

    def close(self) -> None:
        if self._pid == os.getpid():
            self._connection.closers.discard(self.close)
            self._closed.set()
            if self._attempt:
                self._attempt.abort()
            # If a thread is waiting for an event, that thread ends the generator.
            with suppress(ValueError):
                self._events.close()

    def __exit__(self, *_: object) -> None:
        self.close()

    def _follow(self) -> Generator[Any, None, None]:
        """First yields `None`, once it is connected."""
        deadline, failures, rejections = monotonic() + self._connection.timeout, 0, 0
        while not self._closed.is_set():
            gateway = self._connection.next_gateway()
            body = {"watch": [self._name, self._fields], "timeoutMs": _SILENCE * 1000}
            self._attempt = Attempt(gateway, body, _SILENCE)
            reply = self._attempt.run()
            try:
                if not reply.stream:
                    raise error_of(reply.answer["error"]["code"], reply.answer["error"]["message"])
                if not self._history:
                    yield None
                reset = self._resume(reply.stream)
                if reset == "again":
                    continue
                if reset is not None:
                    yield Change("reset", None, None, reset)
                for events in self._read(reply.stream):
                    # Only a keep-alive shows that it works, because the same initial entries may precede each failure.
                    if not events:
                        failures = rejections = 0
                    yield from events
                raise MosaikError("group-offline", f"{gateway.url} is unresponsive, or a proxy buffers its responses")
            except MosaikError as error:
                failures += 1
                # During a deploy, a different gateway may have the collection, the token or the codec.
                rejections += error.code not in (*TRANSIENT, "closed")
                if rejections > (8 if self._history else len(self._connection.gateways) - 1):
                    raise
                if not self._history and monotonic() >= deadline:
                    raise
                if failures % 30 == 3:
                    log.warning("a watch of %s keeps reconnecting: %s", self._name, error)
            finally:
                if reply.stream:
                    reply.stream.close()
                    self._attempt.close()
            if not self._closed.is_set():
                self._connection.move_on(gateway)
            paused = self._connection.next_gateway().paused_until - monotonic()
            self._closed.wait(max(backoff(failures + 3), paused))

    def _resume(self, response: HTTPResponse) -> int | Literal["again"] | None:
        """Returns the position of a `reset` if one is due, or "again" if this response starts at the wrong place."""
        kind, position = response.headers["mosaik-watch"], int(response.headers["mosaik-position"])
        previous, self._history = self._history, response.headers["mosaik-history"]
        if kind == "entries":
            self._fields["initial"] = True
            return position if previous else None
        if kind != "list":
            return None
        if previous not in (None, self._history):
            self._fields["since"], self._length = 0, -1
            return "again"
        since: int = self._fields.setdefault("since", position)
        # A list does not remember its deletions, so only its length shows that some were missed.
        known, self._length = self._length, int(response.headers["mosaik-earlier-items"])
        return None if known in (None, self._length) else since

    def _read(self, response: HTTPResponse) -> Iterator[list[Any]]:
        """Yields the events of a write together, because a list cannot resume between them. A keep-alive has none."""
        held: list[Any] = []
        with suppress(*NETWORK_ERRORS):
            # The first line is empty, and does not show that a proxy passes on later ones.
            line = response.readline()
            while not self._closed.is_set() and (line := response.readline()).endswith(b"\n"):
                if not line.strip():
                    yield []
                    continue
                event = decode(json.loads(line))
                if response.headers["mosaik-watch"] == "value":
                    yield [event]
                    continue
                key = event.get("key", event.get("index"))
                held.append(Change(event["type"], key, event.get("value"), event["position"]))
                if event.get("isPartial"):
                    continue
                if self._length is not None:
                    self._fields["since"] = event["position"]
                    self._length += sum((change.type == "insert") - (change.type == "delete") for change in held)
                yield held
                held = []
            with suppress(ValueError):
                if line.startswith(b"!"):
                    error = json.loads(line[1:])["error"]
                    raise error_of(error["code"], error["message"])
