"""Optimistic transactions: the group applies the writes only if no entry that was read has changed."""

import inspect
import time
from collections.abc import Callable, Collection, Iterator
from contextlib import closing
from contextvars import ContextVar
from typing import Any, Protocol, TypeVar, overload

from ._connection import Answer, Connection
from ._errors import MosaikError
from ._locks import Lease
from ._time import backoff, monotonic, ms
from ._turns import HeldTurns
from ._values import Encoded, encode, options

K = TypeVar("K", bound=str | float)
V = TypeVar("V")
V_contra = TypeVar("V_contra", contravariant=True)

_current: ContextVar["Transaction | None"] = ContextVar("mosaik transaction", default=None)


# The collections import this module, so it describes each by a method that only that kind has.
class _Collection(Protocol):
    name: str
    _connection: Connection


class _Map(_Collection, Protocol[K, V]):
    def items(self) -> Iterator[tuple[K, V]]: ...
    def __setitem__(self, key: K, value: V, /) -> None: ...


class _Cell(_Collection, Protocol[V]):
    def update(self, change: Callable[[V | None], V]) -> V: ...


class _List(_Collection, Protocol[V_contra]):
    def push(self, value: V_contra) -> int: ...


class _Queue(_Collection, Protocol[V_contra]):
    def add(self, value: V_contra) -> str: ...


class Transaction:
    """Collects writes, which are applied together or not at all."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self._history: str | None = None
        self._checks: list[list[Any]] = []
        self._writes: list[Encoded] = []
        self._has_ended = False
        self._accepted: Any = None
        self._read_time = 0.0

    @overload
    def set(self, map: _Map[K, V], key: K, value: V, /, *, ttl: float | None = None) -> None: ...
    @overload
    def set(self, cell: _Cell[V], value: V, /, *, ttl: float | None = None) -> None: ...
    def set(self, target: _Collection, /, *args: Any, ttl: float | None = None) -> None:
        self._add(target, "set", *args, ttlMs=ms(ttl))

    @overload
    def delete(self, map: _Map[K, V], key: K, /) -> None: ...
    @overload
    def delete(self, cell: _Cell[V], /) -> None: ...
    def delete(self, target: _Collection, /, *key: Any) -> None:
        self._add(target, "delete", *key)

    def increment(self, map: _Map[K, Any], key: K, by: float = 1, *, ttl: float | None = None) -> None:
        self._add(map, "increment", key, by, ttlMs=ms(ttl))

    def push(self, list: _List[V], value: V) -> None:
        self._add(list, "push", value)

    def add(
        self, queue: _Queue[V], value: V, *, id: str | None = None, key: str | None = None, delay: float | None = None
    ) -> None:
        self._add(queue, "add", value, id=id, key=key, delayMs=ms(delay))

    def _add(self, target: _Collection, method: str, *args: Any, **fields: Any) -> None:
        if self._has_ended or target._connection is not self._connection:
            raise MosaikError("bad-option", "the transaction has ended, or the collection is of a different client")
        # The copy is safe from later changes to the caller's objects.
        self._writes.append(Encoded(encode([target.name, method, *args, options(**fields)])))

    def _changed_entries(self) -> Collection[str]:
        """Those that it has both read and written, so that it conflicts with any transaction that does the same."""
        # A cell has no key, and a map's key follows the method.
        written = {repr([write.json[0], key]) for write in self._writes for key in (None, write.json[2])}
        return written.intersection(repr(encode(check[:2])) for check in self._checks)

    def _take_writes(self) -> list[Encoded]:
        self._has_ended = True
        return self._writes

    def _commit(self, writes: list[Encoded], lease: Lease | None = None) -> bool:
        """Returns `False` after a conflict."""
        call = ["", "transaction", {"checks": self._checks, "writes": writes}]
        try:
            if lease or writes:
                answer = lease._write(self._connection, call) if lease else self._connection.write(call, self._history)
                self._accepted = answer.accepted
                return bool(answer.result)
            return not self._checks or bool(self._connection.send(call, history=self._history).result)
        except MosaikError as error:
            # The group has restarted since the reads.
            if (error.code, error.outcome) == ("session-expired", "not-applied"):
                return False
            raise


def check_no_transaction(message: str) -> None:
    if (transaction := _current.get()) and not transaction._has_ended:
        raise MosaikError("bad-option", message)


def read_entry(connection: Connection, name: str, *key: Any) -> Answer:
    """Reads an entry of a map, or without a key of a cell, and adds it to the checks of the current transaction."""
    started_at = monotonic()
    answer = connection.send([name, "entry", *key])
    transaction = _current.get()
    if transaction and not transaction._has_ended and transaction._connection is connection:
        if any(write.json[0] == name and write.json[2 : 2 + len(key)] == encode(key) for write in transaction._writes):
            raise MosaikError("bad-option", "a transaction cannot read an entry that it has written: read it first")
        transaction._read_time += monotonic() - started_at
        transaction._history = transaction._history or answer.history
        transaction._checks.append([name, key[0] if key else None, answer.result["position"] if answer.result else 0])
    return answer


def transact(
    connection: Connection, run: Callable[[Transaction], V], lease: Lease | None, *, is_update: bool = False
) -> V:
    check_no_transaction("transactions cannot be nested, and `update` is a transaction")
    if inspect.iscoroutinefunction(run):
        raise TypeError("a transaction cannot be an `async` function")
    deadline, conflicts = monotonic() + connection.timeout, 0
    with closing(HeldTurns(connection.turns, deadline)) as turns:
        while True:
            transaction = Transaction(connection)
            previous = _current.set(transaction)
            has_waited, started_at = False, monotonic()
            try:
                result = run(transaction)
            except Exception as error:
                # The cause may be reads that were never true at the same time.
                if isinstance(error, MosaikError) or transaction._commit([]):
                    raise
            else:
                writes = transaction._take_writes()
                callback_time = monotonic() - started_at - transaction._read_time
                has_waited = turns.take(transaction._changed_entries(), callback_time)
                if not has_waited and transaction._commit(writes, lease):
                    turns.close(passes_on=True)
                    if is_update and transaction._accepted is not None:
                        result = transaction._accepted
                    return result
            finally:
                transaction._has_ended = True
                _current.reset(previous)
            if monotonic() >= deadline:
                raise MosaikError("overloaded", "the transaction had conflicts until it timed out: use a lock")
            if not has_waited:
                turns.close(passes_on=True)
                conflicts += 1
                time.sleep(min(backoff(conflicts), 0.1))
