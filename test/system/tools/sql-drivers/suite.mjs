// The cases that every driver runs. Each starts with empty tables, and returns what an application would see. suite.py has them for Python.
import { inspect } from "node:util";

const TABLES = [
  `CREATE TABLE items (id INTEGER PRIMARY KEY, name TEXT UNIQUE, parent INTEGER REFERENCES items ON DELETE CASCADE,
     amount INTEGER, price REAL, flag BOOLEAN, at DATETIME, bytes BLOB)`,
  "CREATE TABLE late (parent INTEGER REFERENCES items DEFERRABLE INITIALLY DEFERRED)",
];
const VALUES = {
  null: null,
  undefined: undefined,
  integer: 5,
  "integer beyond 32 bits": 2 ** 40,
  float: 1.5,
  NaN: Number.NaN,
  bigint: 5n,
  text: "é😀'",
  "empty text": "",
  boolean: true,
  date: new Date(1_700_000_000_123),
  bytes: Buffer.from([0, 255]),
  "empty bytes": Buffer.alloc(0),
  object: { a: 1 },
};
const LITERALS = ["NULL", "5", "5.0", "1.5", "9007199254740993", "'é😀'", "x'00ff'", "x''"];

const names = async (orm) => (await orm.all("SELECT name FROM items ORDER BY id")).map(({ name }) => name).join();
const outcomeOf = (promise) =>
  promise.then(
    () => "resolved",
    () => "rejected",
  );
const insertAndThrow = (name) => async (tx) => {
  await tx.insert({ name });
  throw new Error("regretted");
};

/** Names the class and the code of the error, or of its cause if the ORM only wraps it. */
async function errorOf(promise, text) {
  const error = await promise.then(
    () => undefined,
    (thrown) => thrown,
  );
  if (error === undefined) return "no error";
  const { name, code, errno, message } = error.code === undefined && error.cause ? error.cause : error;
  return [name, code, errno, text.exec(message)?.[0]].filter(Boolean).join(" | ");
}

async function insertIds(orm) {
  return [await orm.insert({ name: "a" }), await orm.insert({ id: 7, name: "b" }), await orm.insert({ name: "c" })];
}

async function countChanges(orm) {
  for (const id of [1, 2]) await orm.insert({ id, amount: 1 });
  await orm.insert({ id: 3, parent: 1 });
  return [
    await orm.update(1, { price: 2 }),
    await orm.update(9, { price: 2 }),
    await orm.remove(1),
    await orm.remove(1),
  ];
}

const CASES = {
  ...Object.fromEntries(
    Object.entries(VALUES).map(([name, value]) => [
      `sends ${name}`,
      async (orm) => (await orm.all("SELECT quote(?) AS value", [value]))[0].value,
    ]),
  ),
  ...Object.fromEntries(
    LITERALS.map((sql) => [`receives ${sql}`, async (orm) => (await orm.all(`SELECT ${sql} AS value`))[0].value]),
  ),
  async "typed columns"(orm) {
    await orm.insert({
      id: 1,
      name: VALUES.text,
      amount: 5,
      price: 1.5,
      flag: true,
      at: VALUES.date,
      bytes: VALUES.bytes,
    });
    const [{ stored }] = await orm.all("SELECT quote(flag) || quote(at) || quote(bytes) AS stored FROM items");
    return { ...(await orm.first()), stored };
  },
  "inserted ids": insertIds,
  "inserted ids in a transaction": (orm) => orm.transaction(insertIds),
  "changed rows": countChanges,
  "changed rows in a transaction": (orm) => orm.transaction(countChanges),
  returning: async (orm) =>
    (await orm.all("INSERT INTO items (name) VALUES ('a'), ('b') RETURNING name")).map(({ name }) => name),
  "raw writes": async (orm) => [
    await orm.run("insert into items (id) values (4)"),
    await orm.run("UPDATE items SET amount = 1"),
  ],
  async "duplicate key"(orm) {
    await orm.insert({ name: "a" });
    return errorOf(orm.insert({ name: "a" }), /(\w+: )*UNIQUE constraint failed: [\w.]+( \(.*)?/);
  },
  "foreign key": (orm) => errorOf(orm.insert({ parent: 9 }), /(\w+: )*FOREIGN KEY constraint failed( \(.*)?/),
  async rollback(orm) {
    await orm.transaction((tx) => tx.insert({ name: "a" }));
    return `${await outcomeOf(orm.transaction(insertAndThrow("b")))} ${await names(orm)}`;
  },
  async "caught error in a transaction"(orm) {
    await orm.transaction(async (tx) => {
      for (const name of ["a", "a", "b"]) await outcomeOf(tx.insert({ name }));
    });
    return names(orm);
  },
  async "nested transactions"(orm) {
    await orm.transaction(async (tx) => {
      await tx.insert({ name: "a" });
      await outcomeOf(tx.transaction(insertAndThrow("b")));
      await tx.transaction((inner) => inner.insert({ name: "c" }));
    });
    return names(orm);
  },
  "pragma table_info": async (orm) => (await orm.all("PRAGMA table_info(late)")).map(({ name, type }) => [name, type]),
  "pragma busy_timeout": async (orm) => (await orm.all("PRAGMA busy_timeout = 100"))[0].timeout,
  async "pragma user_version"(orm) {
    await orm.run("PRAGMA user_version = 3");
    return (await orm.all("PRAGMA user_version"))[0].user_version;
  },
  async "pragma foreign_keys"(orm) {
    await orm.insert({ id: 1, amount: 1 });
    await orm.insert({ id: 2, name: "child", parent: 1 });
    await orm.run("PRAGMA foreign_keys = OFF");
    await orm.remove(1);
    await orm.run("PRAGMA foreign_keys = ON");
    return names(orm);
  },
};

/** Several usual drivers fail these, because they share one connection or block the thread. */
const ONLY_MOSAIK = {
  async "concurrent transactions"(orm) {
    const count = async (tx) => tx.insert({ name: `${(await tx.all("SELECT id FROM items")).length}` });
    await Promise.allSettled([count, insertAndThrow("x"), count, count].map((work) => orm.transaction(work)));
    return names(orm);
  },
  async "failed commit"(orm) {
    const work = async (tx) => {
      await tx.insert({ name: "a" });
      await tx.run("INSERT INTO late VALUES (9)");
    };
    const outcome = await outcomeOf(orm.transaction(work));
    await orm.transaction((tx) => tx.insert({ name: "b" }));
    return `${outcome} ${await names(orm)}`;
  },
};

export async function observe({ orm, close }, isMosaik) {
  const seen = {};
  try {
    for (const sql of TABLES) await orm.run(sql);
    for (const [name, run] of Object.entries({ ...CASES, ...(isMosaik && ONLY_MOSAIK) })) {
      await orm.run("DELETE FROM items");
      seen[name] = await run(orm).then(
        (value) => (typeof value === "string" && !name.startsWith("receives") ? value : textOf(value)),
        (error) => `throws ${error.message}`,
      );
    }
    return seen;
  } finally {
    await close?.();
  }
}

/** Versions of Node print an ArrayBuffer differently. */
const textOf = (value) =>
  inspect(value, { breakLength: Infinity, compact: true, sorted: true }).replace(/,? \[?byteLength\]?: \d+/g, "");
