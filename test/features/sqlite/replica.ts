/** One member's connection without a group, so that a test decides where batches end and when the member restarts. */

import { runBatch } from "../../../src/sqlite/file/batch.ts";
import { MemoryFiles } from "../../../src/sqlite/file/memory-files.ts";
import type { Apply } from "../../../src/sqlite/file/messages.ts";
import { NO_MARK, startOf } from "../../../src/sqlite/file/own-tables.ts";
import { sqliteModule } from "../../../src/sqlite/member/load-sqlite.ts";
import {
  CALLER_BYTES,
  encodeCommand,
  LATEST_VERSION,
  SEED_BYTES,
  type SqlCommand,
} from "../../../src/sqlite/sql/command-format.ts";
import { Rehearsal, runRead } from "../../../src/sqlite/sql/commands.ts";
import { SqlConnection } from "../../../src/sqlite/sql/connection.ts";
import { type SqlOutcome, SqlRefusal, type Value } from "../../../src/sqlite/sql/outcome.ts";

const DEFAULTS = {
  version: LATEST_VERSION,
  timeMs: Date.UTC(2030, 0, 2, 3, 4, 5),
  maxSteps: 50_000_000,
  maxBytes: 2 ** 30,
  migration: 0,
};
let calls = 0;
let noise = 0;

export function commandOf(sql: string | readonly string[], more: Partial<SqlCommand> = {}): SqlCommand {
  const seed = Buffer.alloc(SEED_BYTES);
  seed.writeUInt32LE(++calls, CALLER_BYTES);
  return { ...DEFAULTS, seed, statements: [sql].flat().map((one) => ({ sql: one, params: [] })), ...more };
}

export const reasonOf = (outcome: SqlOutcome): string => (outcome instanceof SqlRefusal ? outcome.reason : "ok");

export function rowsOf(outcome: SqlOutcome): Value[][] {
  if (outcome instanceof SqlRefusal) throw new Error(`${outcome.reason}: ${outcome.message}`);
  return outcome.tables.at(-1)?.rows ?? [];
}

export class Replica {
  #mark = NO_MARK;
  readonly #files = new MemoryFiles();
  db = this.#open();
  rehearsal = new Rehearsal(this.db);

  constructor(script?: string) {
    for (const sql of startOf("h")) this.db.own(sql);
    if (script !== undefined) rowsOf(this.run(script, { migration: 1 }));
  }

  get digest(): number {
    return this.#mark.digest;
  }

  restart(): void {
    this.db.box.drop();
    this.db = this.#open();
    this.rehearsal = new Rehearsal(this.db);
  }

  run(sql: string | readonly string[], more: Partial<SqlCommand> = {}): SqlOutcome {
    return this.apply([commandOf(sql, more)])[0] as SqlOutcome;
  }

  read(sql: string, params: readonly Value[] = [], maxSteps = DEFAULTS.maxSteps): SqlOutcome {
    this.rehearsal.end();
    return runRead(this.db, { ...DEFAULTS, maxSteps, sql, params });
  }

  /** Runs the commands in as few batches as the engine would. */
  apply(commands: readonly SqlCommand[]): SqlOutcome[] {
    this.rehearsal.end();
    const { position } = this.#mark;
    const applies = commands.map(
      (command, at): Apply => ({
        type: "apply",
        position: position + at + 1,
        isSampled: false,
        bytes: encodeCommand(command),
      }),
    );
    const outcomes: SqlOutcome[] = [];
    while (outcomes.length < applies.length)
      for (const { outcome, mark } of runBatch(this.db, this.#mark, applies.slice(outcomes.length), () => true)) {
        outcomes.push(outcome as SqlOutcome);
        this.#mark = mark;
      }
    return outcomes;
  }

  #open(): SqlConnection {
    return new SqlConnection(sqliteModule(), this.#files, "data", (length) =>
      new Uint8Array(length).map(() => noise++),
    );
  }
}
