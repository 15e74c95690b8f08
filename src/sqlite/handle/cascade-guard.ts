/**
 * Knex runs migrations in a transaction, where SQLite ignores `PRAGMA foreign_keys = OFF`. That is harmless with
 * `sqlite3`, whose foreign keys are off from the start. Here they are on, so until the migration's `ON`, this guard
 * rejects each deletion that could spread to other rows.
 */
import { rejection } from "../calls/results.ts";
import { type Control, controlOf } from "../connection/control-statements.ts";
import { firstStatementOf, nameOf } from "../sql/tokens.ts";
import { firstWordsOf } from "../text/index.ts";
import type { DatabaseConnection, Parameter, Result } from "../types.ts";
import { hasForeignKeys } from "./driver-support.ts";

const DELETION = /^(delete from|replace into|insert or replace into|update or replace) /;
const CHILDREN = `SELECT s.name, k.on_delete, k.on_update FROM sqlite_schema s CROSS JOIN pragma_foreign_key_list(s.name) k
  WHERE s.type = 'table' AND lower(k."table") = ?`;
const TRIGGERS = "SELECT name, sql FROM sqlite_schema WHERE type = 'trigger' AND lower(tbl_name) = ?";
const ACTION = /^(CASCADE|SET )/;

interface Deletion {
  readonly verb: string;
  readonly table: string;
}

export class CascadeGuard {
  readonly #connection: DatabaseConnection;
  #isArmed = false;
  /** Later statements wait for a check, because a deletion that its `ROLLBACK` had overtaken would commit. */
  #lastCall: Promise<unknown> | undefined;

  constructor(connection: DatabaseConnection) {
    this.#connection = connection;
  }

  query(sql: string, params: Parameter[]): Promise<Result> {
    const { isInTransaction } = this.#connection;
    const control = isInTransaction ? controlOf(sql) : undefined;
    if (!isInTransaction) this.#isArmed = false;
    else if (control?.type === "foreign-keys" && control.isOn !== undefined) this.#isArmed = !control.isOn;
    const send = (): Promise<Result> => this.#connection.query(sql, params);
    if (this.#isArmed) return this.#enqueue(() => this.#runGuarded(sql, control, send));
    return this.#lastCall === undefined ? send() : this.#enqueue(send);
  }

  #enqueue(work: () => Promise<Result>): Promise<Result> {
    const result = Promise.resolve(this.#lastCall).then(work);
    const ended = Promise.allSettled([result]).then(() => {
      if (this.#lastCall === ended) this.#lastCall = undefined;
    });
    this.#lastCall = ended;
    return result;
  }

  async #runGuarded(sql: string, control: Control | undefined, send: () => Promise<Result>): Promise<Result> {
    // If Knex found the keys on, it would send its own `OFF` and `ON` around `.alter()`, and so disarm the guard.
    if (control?.type === "foreign-keys" && control.isOn === undefined)
      return Object.assign(await send(), { rows: [{ foreign_keys: 0 }] });
    const deletion = deletionOf(sql);
    const route = deletion && (await this.#findCascade(deletion));
    if (route !== undefined) throw wouldCascade(route);
    return send();
  }

  /** Looks only at the schema, so that a migration which passes on an empty database also passes in production. */
  async #findCascade({ verb, table }: Deletion): Promise<string | undefined> {
    const connection = this.#connection;
    if (!(await hasForeignKeys(connection))) return undefined;
    const children = await connection.query<Record<"name" | "on_delete" | "on_update", string>>(CHILDREN, [table]);
    const child = children.rows.find(
      (key) => ACTION.test(key.on_delete) || (verb === "update" && ACTION.test(key.on_update)),
    );
    if (child !== undefined) return `to the table ${child.name}`;
    const triggers = await connection.query<Record<"name" | "sql", string>>(TRIGGERS, [table]);
    const events = ["delete", verb === "replace" ? "insert" : verb];
    const trigger = triggers.rows.find(({ sql }) => events.includes(eventOf(sql)));
    return trigger && `through the trigger ${trigger.name}`;
  }
}

/**
 * Recognizes `DELETE` and `REPLACE`, but not a deletion that comes from the schema, through a trigger or
 * `ON CONFLICT REPLACE`.
 */
function deletionOf(sql: string): Deletion | undefined {
  const start = firstWordsOf(sql, 5);
  if (start[0] !== "with" && !DELETION.test(start.join(" "))) return undefined;
  const tokens = firstStatementOf(sql);
  const words = tokens.map(({ word }) => word);
  for (const [at, verb] of words.entries()) {
    if (at > 0 && words[at - 1] !== ")") continue;
    const [, keywords] = DELETION.exec(words.slice(at, at + 5).join(" ")) ?? [];
    if (keywords === undefined) continue;
    const nameAt = at + keywords.split(" ").length;
    return { verb, table: nameOf(tokens[words[nameAt + 1] === "." ? nameAt + 2 : nameAt]) };
  }
  return undefined;
}

function eventOf(trigger: string): string {
  return firstWordsOf(trigger, Infinity).find((word) => /^(delete|insert|update)$/.test(word)) as string;
}

function wouldCascade(route: string): Error {
  const problem = `\`PRAGMA foreign_keys = OFF\` has no effect inside a transaction, so this statement could cascade ${route}`;
  const fix =
    "export `config = { transaction: false }` from the migration, or pass `enforceForeignCheck: false` to `transaction`";
  return rejection("sql", `${problem}: ${fix}`, "SQLITE_ERROR");
}
