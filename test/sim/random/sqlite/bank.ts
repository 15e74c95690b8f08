/** The SQL of the bank. */
import type { Database, QueryOptions } from "../../../../src/sqlite/index.ts";
import { READ_STOCK, SHOP_MIGRATION } from "./orders.ts";

export const ACCOUNTS = 8;
export const FIRST_BALANCE = 1_000;
const BALLAST_BYTES = 1_200_000;

export interface Transfer {
  /** Unique in the run. The table has no constraint on it, so that a write that ran twice shows. */
  readonly id: number;
  readonly source: number;
  readonly target: number;
  readonly amount: number;
}

/** A transfer as the database has it. `luck` comes from `random()`. */
export interface Posting extends Transfer {
  readonly luck: number;
}

/** What one statement sees. */
export interface Statement {
  readonly balances: readonly number[];
  /** The transfers so far, in order. */
  readonly ids: readonly number[];
}

/** The order of these two names depends on the collation. */
export function branchOf(account: number): string {
  return account === 0 ? "West" : "east";
}

/** The second migration is deployed in the middle of a run. */
export function migrationsOf(hasBallast: boolean): readonly [string, string] {
  const accounts = Array.from({ length: ACCOUNTS }, (_, id) => `(${id}, ${FIRST_BALANCE})`);
  return [
    `CREATE TABLE accounts (
       id INTEGER PRIMARY KEY, balance INT NOT NULL CHECK (balance >= 0), opened TEXT DEFAULT '2001-02-03' CHECK (opened <= CURRENT_DATE));
     INSERT INTO accounts (id, balance) VALUES ${accounts.join(", ")};
     ALTER TABLE accounts ADD COLUMN branch TEXT DEFAULT '${branchOf(1)}';
     UPDATE accounts SET branch = '${branchOf(0)}' WHERE id = 0;
     CREATE INDEX accounts_by_branch ON accounts (branch);
     CREATE TABLE ballast AS SELECT zeroblob(${hasBallast ? BALLAST_BYTES : 0}) AS bytes;
     CREATE TABLE transfers (
       number INTEGER PRIMARY KEY, id INT NOT NULL, source INT REFERENCES accounts ON DELETE RESTRICT,
       target INT REFERENCES accounts, amount INT, by_trigger INT, memo TEXT,
       luck INT DEFAULT (random() % 1000000000), at TEXT DEFAULT CURRENT_TIMESTAMP);
     CREATE TRIGGER book AFTER INSERT ON transfers WHEN new.by_trigger BEGIN
       UPDATE accounts SET balance = balance + new.amount WHERE id = new.target;
       UPDATE accounts SET balance = balance - new.amount WHERE id = new.source;
     END;
     CREATE TABLE deploys (luck INT);
     ${SHOP_MIGRATION}`,
    `INSERT INTO deploys VALUES (random() % 1000000000);
     CREATE INDEX IF NOT EXISTS transfers_by_id ON transfers (id);
     ALTER TABLE transfers ADD COLUMN note TEXT DEFAULT 'none'`,
  ];
}

export const ADD_TO_BALANCE = "UPDATE accounts SET balance = balance + ? WHERE id = ?";

/** The results of these two have a different digest in each version of the commands. The first is empty, and the second is a rejection. */
export const FIND_OVERDRAFTS = "SELECT id, balance FROM accounts WHERE balance < 0";
export const CLOSE_USED_ACCOUNT = "DELETE FROM accounts WHERE id = ?";

/** @param byTrigger - the statement also moves the money */
export function insertOf({ id, source, target, amount }: Transfer, byTrigger: boolean) {
  const sql = `INSERT INTO transfers (id, source, target, amount, by_trigger, memo)
    VALUES (?, ?, ?, ?, ?, hex(randomblob(?))) RETURNING luck`;
  return [sql, [id, source, target, amount, byTrigger, amount]] as const;
}

/** Statements that always fail. The last two make SQLite roll back the commands that share their batch. */
export const WRONG_STATEMENTS = [
  { reason: "not-null", sql: "UPDATE accounts SET balance = NULL" },
  { reason: "foreign-key", sql: "INSERT INTO transfers (id, source) VALUES (0, -1)" },
  { reason: "sql", sql: "DELETE FROM nowhere" },
  { reason: "unique", sql: "INSERT OR ROLLBACK INTO accounts (id, balance) VALUES (0, 0)" },
  {
    reason: "too-many-steps",
    sql: "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) UPDATE accounts SET balance = (SELECT max(i) FROM n)",
  },
] as const;

export async function readStatement(db: Database, options?: QueryOptions): Promise<Statement> {
  const sql = `SELECT (SELECT json_group_array(balance ORDER BY id) FROM accounts) AS balances,
    (SELECT json_group_array(id ORDER BY number) FROM transfers) AS ids`;
  const [row] = (await db.query<{ balances: string; ids: string }>(sql, [], options)).rows;
  return { balances: JSON.parse(row?.balances ?? "[]"), ids: JSON.parse(row?.ids ?? "[]") };
}

/** All that a member holds. Reading it touches every page that is in use. */
export async function readEverything(db: Database, options?: QueryOptions) {
  const rowsOf = async <Row>(sql: string): Promise<Row[]> => (await db.query<Row>(sql, [], options)).rows;
  return {
    integrity: await rowsOf<{ integrity_check: string }>("PRAGMA integrity_check"),
    schema: await rowsOf("SELECT name, sql FROM sqlite_schema ORDER BY name"),
    accounts: await rowsOf<{ id: number; branch: string }>("SELECT * FROM accounts"),
    deploys: await rowsOf("SELECT * FROM deploys"),
    postings: await rowsOf<Posting>("SELECT * FROM transfers ORDER BY number"),
    orders: await rowsOf<{ request: number }>("SELECT * FROM orders ORDER BY number"),
    stock: await rowsOf<{ units: number }>(READ_STOCK),
    statement: await readStatement(db, options),
  };
}
