/** The tables and rows with which every session starts. */

export const SCHEMA = [
  "CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT NOT NULL UNIQUE, credit INT NOT NULL DEFAULT 10 CHECK (credit >= 0))",
  "CREATE TABLE orders (id INTEGER PRIMARY KEY AUTOINCREMENT, user INT REFERENCES users ON DELETE CASCADE, total REAL, note)",
  "CREATE TABLE items (id INTEGER PRIMARY KEY, parent INT REFERENCES orders DEFERRABLE INITIALLY DEFERRED, sku TEXT UNIQUE ON CONFLICT IGNORE)",
  "CREATE TABLE settings (key TEXT PRIMARY KEY, value) WITHOUT ROWID",
  "CREATE TABLE audit (id INTEGER PRIMARY KEY, what TEXT)",
  "CREATE VIRTUAL TABLE notes USING fts5(body)",
  "CREATE VIEW spending AS SELECT u.id, u.email, total(o.total) AS spent FROM users u LEFT JOIN orders o ON o.user = u.id GROUP BY u.id",
  "CREATE TRIGGER signup INSTEAD OF INSERT ON spending BEGIN INSERT INTO users (email) VALUES (new.email); END",
  "CREATE TRIGGER trail AFTER UPDATE OF credit ON users BEGIN INSERT INTO audit (what) VALUES (new.id || ':' || new.credit); END",
  `CREATE TRIGGER veto BEFORE INSERT ON orders BEGIN SELECT CASE new.note WHEN 'abort' THEN RAISE(ABORT, 'vetoed')
    WHEN 'fail' THEN RAISE(FAIL, 'vetoed') WHEN 'rollback' THEN RAISE(ROLLBACK, 'vetoed') WHEN 'ignore' THEN RAISE(IGNORE) END; END`,
];

export const ROWS = [
  "INSERT INTO users VALUES (1, 'a', 10), (2, 'b', 5), (3, 'c', 0)",
  "INSERT INTO orders VALUES (1, 1, 2.5, NULL), (2, 2, 4, 'gift')",
  "INSERT INTO items VALUES (1, 1, 'k1')",
  "INSERT INTO settings VALUES ('k1', 1)",
  "INSERT INTO notes VALUES ('green tea')",
];

/** Tables for disturbances. Sessions never use `noise`, and read `watched` only to get a conflict. */
export const DISTURBED_TABLES = "CREATE TABLE noise AS SELECT 0 AS n; CREATE TABLE watched AS SELECT 0 AS n";

/** Lists the part of the schema that sessions can change. */
export const OBJECTS = `SELECT type, name, sql FROM sqlite_schema
  WHERE tbl_name NOT GLOB '_mosaik*' AND tbl_name NOT IN ('noise', 'watched') AND tbl_name NOT GLOB 'notes_*'`;
