import type { Bindings, Libsql, QueryOptions, Value } from "../../../src/sqlite/index.ts";

export type Literal = string | number | null;
export type Statement = { sql: string; params?: Literal[] | Record<string, Literal> };

/** No session may notice `read`, `write`, `idle` or `elect`. `conflict` and `expire` end its transaction. */
export type Disturbance = "read" | "write" | "idle" | "elect" | "conflict" | "expire";

export type Query = { do: "query"; statement: Statement; isStored?: boolean; isDescribed?: boolean };
export type Batch = { do: "batch"; statements: Statement[] };
export type Script = { do: "script"; statements: Statement[]; separator: string };
export type Disturb = { do: "disturb"; how: Disturbance };

export type ConnectionStep =
  | Query
  | Batch
  | Script
  | Disturb
  | { do: "reconnect" }
  | { do: "together"; steps: ConnectionStep[] };

export type Callback = { do: "transaction"; steps: DatabaseStep[]; unawaited: Statement[]; throws: boolean };
export type DatabaseStep = (Query | Batch | Disturb | Callback | { do: "together"; steps: DatabaseStep[] }) & {
  isCaught?: boolean;
};

/** In a session, `step` counts backwards from the condition's own step, so that it survives shrinking. In a request, it is an index. */
export type Condition =
  | { type: "ok" | "error"; step: number }
  | { type: "is_autocommit" }
  | { type: "not"; cond: Condition }
  | { type: "and" | "or"; conds: Condition[] };
export type Entry = { statement: Statement; condition?: Condition | undefined };
export type LibsqlCall = Query | Script | { do: "batch"; entries: Entry[] };
export type Pipeline = { do: "pipeline"; calls: LibsqlCall[]; closes: boolean };
export type LibsqlStep = Disturb | Pipeline | { do: "cursor"; entries: Entry[] };

/** A session is plain JSON, in which every array but `params` may lose items, so that it can be shrunk. */
export type Session = { seed: number; member: number; isReadOnly: boolean; hasTypes: boolean } & (
  | { kind: "connection"; steps: ConnectionStep[] }
  | { kind: "database"; steps: DatabaseStep[] }
  | { kind: "client" | "hrana"; steps: LibsqlStep[] }
);

export type Table = { columns: string[]; rows: Value[][]; changes: number; lastInsertRowid: number | bigint | string };
export type Pair = readonly [sql: string, params: Bindings | undefined];

/** The part of mosaik's API that sessions use, with rows as arrays. */
export interface Target {
  query(sql: string, params?: Bindings, options?: QueryOptions): Promise<Table>;
  batch(pairs: Pair[], options?: QueryOptions): Promise<Table[]>;
}

export interface Scope extends Target {
  transaction(work: (tx: Scope) => Promise<void>, options?: { optimistic: boolean }): Promise<void>;
}

export interface Connection extends Target {
  readonly isInTransaction: boolean;
  exec(script: string): Promise<void>;
  close(): Promise<void>;
}

/** mosaik or the reference. */
export interface System {
  readonly db: Scope;
  readonly libsql: Libsql;
  connect(): Connection;
  disturb(how: Disturbance): Promise<unknown>;
  /** Gives the reference the statements of a script, so that it needs no parser. */
  onScript?(text: string, statements: Statement[]): void;
}

export type SqlFailure = { code: string; message: string };

/** Something that an application could see. `value` is JSON, and `batchError` the first error of its libsql batch. */
export type Observation = { what: string; value?: unknown; error?: SqlFailure; batchError?: SqlFailure | undefined };
