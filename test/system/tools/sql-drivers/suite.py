"""python suite.py DRIVER (FILE | URL): runs the cases of suite.mjs with Python's values, and prints what it observes, as JSON."""

import json
import multiprocessing
import os
import sqlite3
import sys
from contextlib import contextmanager, suppress
from datetime import datetime

DRIVER, TARGET = sys.argv[1:]
IS_MOSAIK = TARGET.startswith("http:")
TOKEN = os.environ["MOSAIK_SQL_TOKEN"]
DATE = datetime(2023, 11, 14, 22, 13, 20, 123000)


class Plain:
    def __init__(self):
        import libsql

        self.connection = libsql.connect(TARGET, auth_token=TOKEN) if IS_MOSAIK else sqlite3.connect(TARGET)
        self.run = self.connection.execute

    def insert(self, **row):
        marks = ", ".join("?" * len(row))
        return self.run(f"INSERT INTO items ({', '.join(row)}) VALUES ({marks})", tuple(row.values())).lastrowid

    def first(self):
        return self.run("SELECT * FROM items").fetchall()[0]

    @contextmanager
    def nested(self):
        self.run("SAVEPOINT nested")
        try:
            yield
        except Exception:
            self.run("ROLLBACK TO nested")
            raise
        finally:
            self.run("RELEASE nested")


class Alchemy:
    def __init__(self):
        import sqlalchemy as sa

        if IS_MOSAIK:
            engine = sa.create_engine(TARGET.replace("http", "sqlite+libsql"), connect_args={"auth_token": TOKEN})
        else:
            engine = sa.create_engine(f"sqlite:///{TARGET}")
        types = dict(name=sa.Text, parent=sa.Integer, amount=sa.Integer, price=sa.Float)
        types.update(flag=sa.Boolean, at=sa.DateTime, bytes=sa.LargeBinary)
        columns = [sa.Column(*pair) for pair in types.items()]
        self.items = sa.Table("items", sa.MetaData(), sa.Column("id", sa.Integer, primary_key=True), *columns)
        self.connection = engine.connect()
        self.run = self.connection.exec_driver_sql
        self.nested = self.connection.begin_nested

    def insert(self, **row):
        return self.connection.execute(self.items.insert().values(row)).inserted_primary_key[0]

    def first(self):
        return self.connection.execute(self.items.select()).one()


connect = {"libsql": Plain, "sqlalchemy": Alchemy}[DRIVER]


def value_of(orm, sql, *params):
    return orm.run(sql, params).fetchall()[0][0]


def names(orm):
    orm.connection.commit()
    return ",".join(name for (name,) in orm.run("SELECT name FROM items ORDER BY id").fetchall())


def error_of(orm, *rows):
    try:
        for row in rows:
            orm.insert(**row)
    except Exception as error:
        return type(error).__name__
    return "no error"


def round_trip(orm, **row):
    orm.insert(**row)
    return orm.first()


def changed_rows(orm):
    for row in [dict(id=1, amount=1), dict(id=2, amount=1), dict(id=3, parent=1)]:
        orm.insert(**row)
    update, remove = "UPDATE items SET price = 2 WHERE amount = ?", "DELETE FROM items WHERE amount = ?"
    return [orm.run(sql, (amount,)).rowcount for sql, amount in [(update, 1), (update, 9), (remove, 1), (remove, 1)]]


def rollback(orm):
    orm.insert(name="a")
    orm.connection.commit()
    orm.insert(name="b")
    orm.connection.rollback()
    return f"rejected {names(orm)}"


def caught_error(orm):
    for name in "aab":
        error_of(orm, dict(name=name))
    return names(orm)


def nested(orm):
    orm.insert(name="a")
    with suppress(KeyError), orm.nested():
        orm.insert(name="b")
        raise KeyError
    with orm.nested():
        orm.insert(name="c")
    return names(orm)


def user_version(orm):
    orm.run("PRAGMA user_version = 3")
    return value_of(orm, "PRAGMA user_version")


def foreign_keys(orm):
    orm.insert(id=1)
    orm.insert(id=2, name="child", parent=1)
    orm.connection.commit()
    orm.run("PRAGMA foreign_keys = OFF")
    orm.run("DELETE FROM items WHERE id = 1")
    return names(orm)


def count(commits):
    orm = connect()
    orm.insert(amount=1)
    orm.run("UPDATE items SET name = ? WHERE name IS NULL", (str(value_of(orm, "SELECT count(name) FROM items")),))
    orm.connection.commit() if commits else orm.connection.rollback()


def concurrent(orm):
    # Threads would not do, because the client holds Python's global lock while it waits.
    with multiprocessing.get_context("spawn").Pool(2) as pool:
        pool.map(count, [True, False, True, True])
    return names(orm)


def failed_commit(orm):
    orm.insert(name="a")
    orm.run("INSERT INTO late VALUES (9)")
    try:
        orm.connection.commit()
        return "resolved"
    except Exception:
        orm.connection.rollback()
    orm.insert(name="b")
    return f"rejected {names(orm)}"


VALUES = [None, 5, 2**53 + 1, 1.5, 5.0, "é😀'", "", True, DATE, b"\x00\xff", b""]
LITERALS = ["NULL", "5", "5.0", "1.5", "9007199254740993", "'é😀'", "x'00ff'", "x''"]
CASES = {
    **{f"sends {one!r}": lambda orm, one=one: value_of(orm, "SELECT quote(?)", one) for one in VALUES},
    **{f"receives {one}": lambda orm, one=one: repr(value_of(orm, f"SELECT {one}")) for one in LITERALS},
    "typed columns": lambda orm: round_trip(orm, name="é", amount=5, price=1.5, flag=True),
    "date column": lambda orm: round_trip(orm, at=DATE),
    "binary column": lambda orm: round_trip(orm, bytes=b"\x00\xff"),
    "inserted ids": lambda orm: [orm.insert(name="a"), orm.insert(id=7, name="b"), orm.insert(name="c")],
    "changed rows": changed_rows,
    "returning": lambda orm: orm.run("INSERT INTO items (name) VALUES ('a'), ('b') RETURNING name").fetchall(),
    "duplicate key": lambda orm: error_of(orm, dict(name="a"), dict(name="a")),
    "foreign key": lambda orm: error_of(orm, dict(parent=9)),
    "rollback": rollback,
    "caught error in a transaction": caught_error,
    "nested transactions": nested,
    "pragma table_info": lambda orm: orm.run("PRAGMA table_info(late)").fetchall(),
    "pragma busy_timeout": lambda orm: value_of(orm, "PRAGMA busy_timeout = 100"),
    "pragma user_version": user_version,
    "pragma foreign_keys": foreign_keys,
    **({"concurrent transactions": concurrent, "failed commit": failed_commit} if IS_MOSAIK else {}),
}


def observe():
    orm = connect()
    orm.run(
        """CREATE TABLE items (id INTEGER PRIMARY KEY, name TEXT UNIQUE, parent INTEGER REFERENCES items ON DELETE CASCADE,
             amount INTEGER, price REAL, flag BOOLEAN, at DATETIME, bytes BLOB)"""
    )
    orm.run("CREATE TABLE late (parent INTEGER REFERENCES items DEFERRABLE INITIALLY DEFERRED)")
    for name, run in CASES.items():
        orm.run("PRAGMA foreign_keys = ON")
        orm.run("DELETE FROM items")
        orm.connection.commit()
        try:
            yield name, str(run(orm))
        except Exception as error:
            yield name, f"throws {error}"
        orm.connection.rollback()


if __name__ == "__main__":
    print(json.dumps(dict(observe())))
