// Applies a database's log with the real engine, and describes the results in a form that JSON keeps.
import type { Apply } from "../../../src/sqlite/file/messages.ts";
import type { SqlOutcome, Value } from "../../../src/sqlite/sql/outcome.ts";
import { FragileFiles, TestEngine } from "../../features/sqlite/engine-kit.ts";
import { fromHex, hex } from "../recordings.ts";

export interface Logged {
  readonly name: string;
  readonly position: number;
  readonly bytes: string;
}

export type Files = Readonly<Record<string, Uint8Array>>;

export const applyOf = ({ position, bytes }: Logged): Apply => ({
  type: "apply",
  position,
  isSampled: true,
  bytes: fromHex(bytes),
});

export function copyOfFiles(files: FragileFiles): Files {
  return Object.fromEntries(files.list().map((name) => [name, Uint8Array.from(files.bytesOf(name))]));
}

export function filesWith(stored: Files): FragileFiles {
  const files = new FragileFiles();
  for (const [name, bytes] of Object.entries(stored)) files.open(name).write(bytes, 0);
  return files;
}

function describeValue(value: Value): unknown {
  if (value instanceof Uint8Array) return { blob: hex(value) };
  return typeof value === "bigint" ? { bigint: `${value}` } : value;
}

function describeOutcome(outcome: SqlOutcome): unknown {
  if ("reason" in outcome) return { reason: outcome.reason, message: outcome.message };
  return outcome.tables.map(({ columns, rows, changes }) => ({
    columns,
    rows: rows.map((row) => row.map(describeValue)),
    changes,
  }));
}

/** The outcome and the digest of each command that the engine has run. */
export function resultsOf({ replies }: TestEngine) {
  const digests = new Map(replies.flatMap((one) => (one.type === "digest" ? [[one.position, one.digest]] : [])));
  return replies.flatMap((one) =>
    one.type === "outcome" && one.outcome !== undefined
      ? [{ position: one.position, outcome: describeOutcome(one.outcome), digest: digests.get(one.position) }]
      : [],
  );
}

/** The schema, and the rows of all tables of the application, including those behind its full-text index. */
export function contentOf(engine: TestEngine): Record<string, unknown> {
  const rowsOf = (sql: string) => (engine.rows(sql) as Value[][]).map((row) => row.map(describeValue));
  const schema = rowsOf("SELECT name, type, sql FROM sqlite_schema WHERE tbl_name NOT GLOB '_mosaik*' ORDER BY name");
  const tables = schema.filter(([, type]) => type === "table").map(([name]) => name);
  return { schema, ...Object.fromEntries(tables.map((name) => [name, rowsOf(`SELECT * FROM "${name}"`)])) };
}

/** The ways in which members can meet the same log. Each returns the results, and the engine at the end. */
export const REPLAYS = {
  "one command at a time": (log) => {
    const engine = new TestEngine(new FragileFiles()).expect();
    for (const logged of log) engine.push(applyOf(logged));
    return { engine, results: resultsOf(engine) };
  },
  "in batches": (log) => {
    const engine = new TestEngine(new FragileFiles()).expect().push(...log.map(applyOf));
    return { engine, results: resultsOf(engine) };
  },
  "with a restart after each command": (log) => {
    const files = new FragileFiles();
    let engine = new TestEngine(files).expect();
    const results = log.flatMap((logged) => {
      const result = resultsOf(engine.push(applyOf(logged)));
      engine.engine.close();
      engine = new TestEngine(files).expect(logged.position);
      return result;
    });
    return { engine, results };
  },
} satisfies Record<string, (log: readonly Logged[]) => { engine: TestEngine; results: ReturnType<typeof resultsOf> }>;
