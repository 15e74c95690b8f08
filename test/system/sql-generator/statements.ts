/** Random statements. They use few keys, so that many of them fail. */
import type { Choices } from "./choices.ts";
import type { Literal, Statement } from "./types.ts";

/** Gives each `?` its value. */
type Fill = (sql: string, ...values: Literal[]) => Statement;

const plain = (sql: string): Statement => ({ sql });
const literal = (value: Literal): string =>
  typeof value === "string" ? `'${value.replaceAll("'", "''")}'` : String(value);
const inline: Fill = (sql, ...values) => plain(sql.replaceAll("?", () => literal(values.shift() ?? null)));

function fragmentsOf({ int, pick, chance }: Choices) {
  const email = () => pick("a", "b", "d", "e", "f", "g", "h", "i", "j", "k");
  const id = () => int(1, 4);
  const key = () => `k${int(1, 4)}`;
  const or = () =>
    chance(0.7)
      ? ""
      : pick(" OR IGNORE", " OR IGNORE", " OR REPLACE", " OR REPLACE", " OR ABORT", " OR FAIL", " OR ROLLBACK");
  const returning = () => (chance(0.3) ? pick(" RETURNING id", " RETURNING *") : "");
  const note = () =>
    chance(0.8) ? pick("gift", "a;b", "it's", "-- no", null) : pick("abort", "fail", "ignore", "rollback");
  return { email, id, key, or, returning, note };
}

function userWrite(choices: Choices, fill: Fill): Statement {
  const { int, pick, weighted } = choices;
  const { email, id, or, returning } = fragmentsOf(choices);
  return weighted(
    [8, () => fill(`INSERT${or()} INTO users (email) VALUES (?)${returning()}`, email())],
    [
      4,
      () =>
        fill(
          `INSERT${or()} INTO users (email, credit) VALUES (?, 1), (?, ?)${returning()}`,
          email(),
          email(),
          pick(3, 3, 3, -1, null),
        ),
    ],
    [
      3,
      () =>
        fill(
          `INSERT INTO users (email) VALUES (?) ON CONFLICT (email) DO ${pick("NOTHING", "UPDATE SET credit = credit + 1")}${returning()}`,
          email(),
        ),
    ],
    [
      6,
      () =>
        fill(
          `UPDATE${or()} users SET credit = credit - ? WHERE id ${pick("=", "<=")} ?${returning()}`,
          int(-3, 6),
          id(),
        ),
    ],
    [2, () => fill(`UPDATE${or()} users SET email = ? WHERE id = ?`, email(), id())],
    [2, () => fill(`DELETE FROM users WHERE id = ?${returning()}`, id())],
  );
}

function otherWrite(choices: Choices, fill: Fill): Statement {
  const { int, pick, weighted } = choices;
  const { email, id, key, returning, note } = fragmentsOf(choices);
  return weighted(
    [
      6,
      () => fill(`INSERT INTO orders (user, total, note) VALUES (?, ?, ?)${returning()}`, id(), pick(1, 2.5), note()),
    ],
    [2, () => fill("INSERT INTO orders (user, note) VALUES (1, 'first'), (?, ?)", id(), note())],
    [2, () => fill(`INSERT INTO orders (id, user) VALUES (?, 1)${returning()}`, int(2, 5))],
    [2, () => fill(`DELETE FROM orders WHERE id = ?${returning()}`, id())],
    [4, () => fill(`INSERT INTO items (parent, sku) VALUES (?, ?)${returning()}`, pick(1, 2, 2, 3), key())],
    [2, () => plain("DELETE FROM items WHERE parent NOT IN (SELECT id FROM orders)")],
    [3, () => fill(`${pick("REPLACE", "INSERT")} INTO settings VALUES (?, ?)`, key(), pick(1, 1.5, "é", null))],
    [
      1,
      () =>
        plain(
          `REPLACE INTO settings VALUES ('k2', ${pick("x'00ff'", "9007199254740993", "2.0", "json_object('a', 1)")})`,
        ),
    ],
    [2, () => fill("INSERT INTO notes VALUES (?)", pick("black tea", "coffee"))],
    [
      1,
      () =>
        fill(
          pick("DELETE FROM notes WHERE rowid = ?", "UPDATE notes SET body = 'mint tea' WHERE rowid = ?"),
          int(1, 2),
        ),
    ],
    [1, () => fill("INSERT INTO spending (email) VALUES (?)", email())],
    [
      1,
      () => plain("WITH poor AS (SELECT id FROM users WHERE credit < 6) UPDATE users SET credit = 7 WHERE id IN poor"),
    ],
    [1, () => plain(pick("DELETE FROM audit", "INSERT INTO audit (what) SELECT email FROM users ORDER BY id"))],
    [0.5, () => plain("INSERT INTO audit (what) VALUES (last_insert_rowid())")],
  );
}

function read({ int, pick, weighted }: Choices, fill: Fill): Statement {
  return weighted(
    [
      5,
      () =>
        plain(`SELECT * FROM ${pick("users", "orders", "items", "settings", "audit", "spending", "extra")} ORDER BY 1`),
    ],
    [3, () => fill("SELECT credit FROM users WHERE id = ?", int(1, 4))],
    [1, () => plain("SELECT rowid, body FROM notes WHERE notes MATCH 'tea' ORDER BY rowid")],
    [
      1,
      () =>
        plain(
          pick(
            "SELECT seq FROM sqlite_sequence",
            "VALUES (1, 2.0)",
            "WITH n AS (SELECT count(*) c FROM users) SELECT c FROM n",
          ),
        ),
    ],
    [0.6, () => plain("SELECT last_insert_rowid()")],
    [0.2, () => plain("SELECT changes()")],
  );
}

function mistake({ pick }: Choices): Statement {
  return plain(
    pick(
      "SELEC 1",
      "SELECT nothing_like_it FROM users",
      "INSERT INTO missing VALUES (1)",
      "INSERT INTO users (id, email) VALUES ('x', 'x')",
      "SELECT json_extract('{', '$.a')",
      "UPDATE users SET credit = json_extract(iif(id = 2, '{', '7'), '$')",
    ),
  );
}

function schemaChange({ pick }: Choices): Statement {
  return plain(
    pick(
      "CREATE TABLE extra (id INTEGER PRIMARY KEY, user REFERENCES users)",
      "CREATE TABLE IF NOT EXISTS extra AS SELECT id, id AS user FROM users",
      "CREATE TABLE extra (id INTEGER PRIMARY KEY, user)",
      "INSERT INTO extra (user) VALUES (1)",
      "INSERT INTO extra (user) VALUES (9)",
      "DROP TABLE IF EXISTS extra",
      "ALTER TABLE extra RENAME TO spare",
      "ALTER TABLE extra RENAME COLUMN user TO owner",
      "ALTER TABLE users ADD COLUMN age INT DEFAULT 3",
      "ALTER TABLE users DROP COLUMN age",
      "CREATE UNIQUE INDEX one_each ON orders (user)",
      "DROP INDEX one_each",
      "DROP TRIGGER veto",
      "DROP VIEW spending",
      `DROP TABLE ${pick("users", "orders", "items", "notes")}`,
      "CREATE TRIGGER gone AFTER DELETE ON orders BEGIN INSERT INTO audit (what) VALUES (CASE WHEN old.id > 1 THEN 'end;' END); DELETE FROM items WHERE parent = old.id; END",
    ),
  );
}

function pragma({ int, pick, weighted }: Choices): Statement {
  return plain(
    weighted(
      [4, () => `PRAGMA foreign_keys${pick(" = OFF", "=off", "=0", " = ON", "=1", "(false)", "")}`],
      [
        3,
        () =>
          pick(
            "PRAGMA user_version",
            `PRAGMA user_version = ${int(1, 4)}`,
            "PRAGMA table_info(users)",
            "PRAGMA foreign_key_list('orders')",
            "PRAGMA foreign_key_check(items)",
          ),
      ],
      [
        1,
        () =>
          pick(
            "PRAGMA busy_timeout = 5000",
            "PRAGMA synchronous = NORMAL",
            "PRAGMA cache_size = -2000",
            "PRAGMA defer_foreign_keys = ON",
          ),
      ],
    ),
  );
}

export type Statements = ReturnType<typeof statementsOf>;

export function statementsOf(choices: Choices, hasNamedParameters: boolean) {
  const { pick, chance, weighted, list } = choices;
  const bound: Fill = (sql, ...values) => {
    if (chance(0.3)) return inline(sql, ...values);
    if (!hasNamedParameters || chance(0.7)) return { sql, params: values };
    const prefix = pick(":", "@", "$");
    const params = Object.fromEntries(values.map((value, at) => [`p${at}`, value]));
    let count = 0;
    return { sql: sql.replaceAll("?", () => `${prefix}p${count++}`), params };
  };
  const any = (fill: Fill) =>
    weighted(
      [28, () => userWrite(choices, fill)],
      [32, () => otherWrite(choices, fill)],
      [24, () => read(choices, fill)],
      [4, () => mistake(choices)],
      [6, () => schemaChange(choices)],
      [4, () => pragma(choices)],
    );
  /** Varies case, comments and semicolons, as drivers and people do. */
  const spelled = (sql: string) =>
    plain(
      pick("", "", "", "", "\n  ", "/* app */ ", "-- step\n") +
        (chance(0.3) ? sql.toLowerCase() : sql) +
        pick("", "", "", ";", " ;\n", "; -- done"),
    );
  const name = () => pick("sp1", "sp1", "sp2", "SP1", '"sp1"', "`sp2`", "[sp1]", "'sp2'", '"my point"');

  return {
    any: () => any(bound),
    /** Without parameters, for a script. */
    inline: () => any(inline),
    several: (min: number, max: number) => list(min, max, () => any(bound)),
    begin: () =>
      spelled(
        `BEGIN${pick("", "", " DEFERRED", " IMMEDIATE", " IMMEDIATE", " EXCLUSIVE")}${pick("", "", " TRANSACTION")}`,
      ),
    beginReadOnly: () => spelled("BEGIN TRANSACTION READONLY"),
    commit: () => spelled(pick("COMMIT", "COMMIT", "COMMIT TRANSACTION", "END", "END TRANSACTION")),
    rollback: () => spelled(pick("ROLLBACK", "ROLLBACK TRANSACTION")),
    name,
    savepoint: (one = name()) => spelled(`SAVEPOINT ${one}`),
    release: (one = name()) => spelled(`RELEASE ${pick("", "SAVEPOINT ")}${one}`),
    rollbackTo: (one = name()) => spelled(`ROLLBACK ${pick("TO", "TO SAVEPOINT", "TRANSACTION TO SAVEPOINT")} ${one}`),
  };
}
