"""The calls of a group with a custom state machine."""

from typing import Any

from ._connection import Connection
from ._errors import MosaikError
from ._transaction import check_no_transaction

_NO_KEY: Any = object()


class Machine:
    """A command or query is its name, or a dict with its name and input, as in `{"pay": 500}`."""

    def __init__(self, connection: Connection, name: str) -> None:
        self._connection, self.name = connection, name

    def __repr__(self) -> str:
        return f"<mosaik.Machine {self.name!r}>"

    def execute(self, command: Any, *, idempotency_key: str = _NO_KEY) -> Any:
        """Runs a command, and returns its result.

        Without a key, it runs at most once, and a lost reply raises `OutcomeUnknown`. With a key, it is resent until
        the timeout, and a repeat gets the first call's result or rejection. A `Rejection` raises `command-rejected`,
        with its `reason` and `data` in `details`.
        """
        check_no_transaction("`execute` would not be part of the transaction, and would run again with its callback")
        call = [self.name, "execute", command]
        if idempotency_key is _NO_KEY:
            return self._connection.execute_once(call).result
        # A missing header must not turn into a call that is unsafe to repeat.
        if not isinstance(idempotency_key, str) or not idempotency_key:
            text = f"`idempotency_key` must be a string that is not empty, got {idempotency_key!r}"
            raise MosaikError("bad-option", f"{text}: pass a key, or leave it out")
        return self._connection.send([*call, {"idempotencyKey": idempotency_key}], kind="keyed").result

    def query(self, query: Any) -> Any:
        """Returns the result of a query, which sees every earlier command."""
        check_no_transaction("a transaction can read only single entries of maps and cells, but got `query`")
        return self._connection.send([self.name, "query", query]).result
