"""Maps, cells and lists. Each method is a request, and every read is linearizable."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from enum import Enum
from typing import Any, Final, Generic, TypeVar, cast, overload

from ._connection import Answer, Connection
from ._errors import MosaikError
from ._locks import Lease
from ._time import ms
from ._transaction import check_no_transaction, read_entry, transact
from ._values import encode_change, options
from ._watch import Change, Watch

K = TypeVar("K", bound=str | float)
V = TypeVar("V")
D = TypeVar("D")

_ANY_POSITION: Any = object()


class _Delete(Enum):
    DELETE = "DELETE"


DELETE: Final = _Delete.DELETE
"""Return this from the function that you pass to `update`, to delete the entry."""


def _position(if_position: int) -> int | None:
    """`None` is an error, because `entry.position if entry else None` would make the write unconditional."""
    if if_position is None:
        raise MosaikError("bad-option", "`if_position` is None: pass 0 for a key that must not exist, or leave it out")
    return None if if_position is _ANY_POSITION else if_position


@dataclass(frozen=True)
class Entry(Generic[V]):
    value: V
    position: int
    """Pass it as `if_position` to write only if the entry is unchanged. A missing entry has the position 0."""


class Collection:
    def __init__(self, connection: Connection, name: str) -> None:
        self._connection, self.name = connection, name

    def __repr__(self) -> str:
        return f"<mosaik.{type(self).__name__} {self.name!r}>"

    def _read(self, method: str, *args: Any) -> Any:
        return self._ask(method, *args).result

    def _ask(self, method: str, *args: Any) -> Answer:
        check_no_transaction(f"a transaction can read only single entries of maps and cells, but got `{method}`")
        return self._connection.send([self.name, method, *args])

    def _write(self, method: str, *args: Any, lease: Lease | None = None, **fields: Any) -> Any:
        check_no_transaction(f"`{method}` would not be part of the transaction: write through the callback's argument")
        call = [self.name, method, *args, options(**fields)]
        answer = lease._write(self._connection, call) if lease else self._connection.write(call)
        return answer.result

    def _entry(self, *key: Any) -> Entry[Any] | None:
        entry = read_entry(self._connection, self.name, *key).result
        return Entry(entry["value"], entry["position"]) if entry else None

    def _update(self, key: list[Any], change: Callable[[Any], Any], lease: Lease | None) -> Any:
        def run(transaction: Any) -> Any:
            answer = read_entry(self._connection, self.name, *key)
            entry, stored = answer.result, answer.json
            old = entry["value"] if entry else None
            value = change(old)
            if value is None and old is not None:
                fix = "return the value to store, or `mosaik.DELETE` to delete it"
                raise MosaikError("bad-option", f"`change` returned nothing for an existing entry: {fix}")
            if value is DELETE or (value is None and not entry):
                transaction._add(self, "delete", *key)
                return None
            encoded = encode_change(stored["value"] if entry else None, value)
            transaction._add(self, "set", *key, encoded, keepLifetime=True)
            return value

        return transact(self._connection, run, lease, is_update=True)

    def _read_by_offset(self, method: str) -> Iterator[Any]:
        offset, limit = 0, 1000
        while True:
            try:
                page = self._read(method, options(offset=offset, limit=limit))
            except MosaikError as error:
                if error.code != "too-large" or limit == 1:
                    raise
                limit //= 2
                continue
            yield from page
            if len(page) < limit:
                return
            offset += limit


class Map(Collection, Generic[K, V]):
    """A write returns `False` if `if_position` does not match, and raises `LeaseLost` if its `lease` is lost."""

    def entry(self, key: K) -> Entry[V] | None:
        return self._entry(key)

    @overload
    def get(self, key: K) -> V | None: ...
    @overload
    def get(self, key: K, default: D) -> V | D: ...
    def get(self, key: K, default: object = None) -> object:
        return entry.value if (entry := self.entry(key)) else default

    def set(
        self,
        key: K,
        value: V,
        *,
        ttl: float | None = None,
        if_position: int = _ANY_POSITION,
        lease: Lease | None = None,
    ) -> bool:
        return bool(self._write("set", key, value, ttlMs=ms(ttl), ifPosition=_position(if_position), lease=lease))

    def delete(self, key: K, *, if_position: int = _ANY_POSITION, lease: Lease | None = None) -> bool:
        """Returns whether it has deleted an entry."""
        return bool(self._write("delete", key, ifPosition=_position(if_position), lease=lease))

    def increment(self, key: K, by: float = 1, *, ttl: float | None = None, lease: Lease | None = None) -> V:
        """Adds atomically, and returns the sum. A missing key counts as 0."""
        return cast("V", self._write("increment", key, by, ttlMs=ms(ttl), lease=lease))

    @overload
    def update(self, key: K, change: Callable[[V | None], V], *, lease: Lease | None = None) -> V: ...
    @overload
    def update(self, key: K, change: Callable[[V | None], V | _Delete], *, lease: Lease | None = None) -> V | None: ...
    def update(self, key: K, change: Callable[[V | None], object], *, lease: Lease | None = None) -> object:
        """Replaces the value atomically, and keeps its expiry. `change` runs again after a conflict.

        It returns `DELETE` to delete the entry. Returning `None` for an entry that has another value is an error.
        """
        return self._update([key], change, lease)

    def touch(self, key: K, ttl: float, *, lease: Lease | None = None) -> bool:
        """Sets a new expiry, and returns whether the key exists."""
        return bool(self._write("touch", key, ttlMs=ms(ttl), lease=lease))

    def clear(self, prefix: str | None = None, *, lease: Lease | None = None) -> None:
        """Deletes all keys, or those that start with `prefix`."""
        self._write("clear", prefix=prefix, lease=lease)

    def items(self, prefix: str | None = None) -> Iterator[tuple[K, V]]:
        """Reads page by page, and skips no key that stays."""
        page = self._read("scan", options(prefix=prefix))
        while True:
            yield from ((key, value) for key, value in page["entries"])
            if "cursor" not in page:
                return
            page = self._read("scan", options(prefix=prefix, cursor=page["cursor"]))

    def watch(self, *, prefix: str | None = None, initial: bool = False, synced: bool = False) -> Watch[Change[K, V]]:
        """`initial` starts with the current entries, and `synced` marks their end."""
        return Watch(self._connection, self.name, options(prefix=prefix, initial=initial, synced=synced))

    def __getitem__(self, key: K) -> V:
        if entry := self.entry(key):
            return entry.value
        raise KeyError(key)

    def __setitem__(self, key: K, value: V) -> None:
        self.set(key, value)

    def __delitem__(self, key: K) -> None:
        if not self.delete(key):
            raise KeyError(key)

    def __contains__(self, key: K) -> bool:
        return self.entry(key) is not None

    def keys(self) -> Iterator[K]:
        return (key for key, _ in self.items())

    __iter__ = keys

    def __len__(self) -> int:
        return int(self._read("size"))


class Cell(Collection, Generic[V]):
    """A single value, with the methods of a map's entry."""

    def entry(self) -> Entry[V] | None:
        return self._entry()

    def get(self) -> V | None:
        return entry.value if (entry := self.entry()) else None

    def set(
        self, value: V, *, ttl: float | None = None, if_position: int = _ANY_POSITION, lease: Lease | None = None
    ) -> bool:
        return bool(self._write("set", value, ttlMs=ms(ttl), ifPosition=_position(if_position), lease=lease))

    def delete(self, *, if_position: int = _ANY_POSITION, lease: Lease | None = None) -> bool:
        return bool(self._write("delete", ifPosition=_position(if_position), lease=lease))

    @overload
    def update(self, change: Callable[[V | None], V], *, lease: Lease | None = None) -> V: ...
    @overload
    def update(self, change: Callable[[V | None], V | _Delete], *, lease: Lease | None = None) -> V | None: ...
    def update(self, change: Callable[[V | None], object], *, lease: Lease | None = None) -> object:
        return self._update([], change, lease)

    def watch(self) -> Watch[V | None]:
        """Yields the current value, and then each new one."""
        return Watch(self._connection, self.name, {})


class List(Collection, Generic[V]):
    def push(self, value: V, *, lease: Lease | None = None) -> int:
        """Appends an item, and returns the new length."""
        return int(self._write("push", value, lease=lease))

    def pop(self, *, lease: Lease | None = None) -> V | None:
        """Removes the last item. Returns `None` if the list is empty."""
        return cast("V | None", self._write("pop", lease=lease))

    def shift(self, *, lease: Lease | None = None) -> V | None:
        """Removes the first item. Returns `None` if the list is empty."""
        return cast("V | None", self._write("shift", lease=lease))

    def at(self, index: int) -> V | None:
        """A negative index counts from the end."""
        return cast("V | None", self._read("at", index))

    def watch(self, *, since: int | None = None) -> Watch[Change[int, V]]:
        """Starts after the position `since`, where 0 is the start of the list. The `key` of a change is its index."""
        return Watch(self._connection, self.name, options(since=since))

    def __iter__(self) -> Iterator[V]:
        """Reads page by page, so a removal in between can hide an item."""
        return self._read_by_offset("values")

    def __len__(self) -> int:
        return int(self._read("length"))
