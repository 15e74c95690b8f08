/** An engine that is driven by hand, on files that can fail at any call. */
import { SeededRandom } from "../../../src/env/index.ts";
import { Engine, type EngineOptions } from "../../../src/sqlite/file/engine.ts";
import type { Apply, Calls, EngineReply, EngineRequest, FileHealth } from "../../../src/sqlite/file/messages.ts";
import { sqliteModule } from "../../../src/sqlite/member/load-sqlite.ts";
import { CALLER_BYTES, encodeCommand, LATEST_VERSION, SEED_BYTES } from "../../../src/sqlite/sql/command-format.ts";
import type { SyncFile, SyncFiles } from "../../../src/storage/index.ts";

export const DATA = "data.sqlite";
export const JOURNAL = "data.sqlite.journal";
const SECTOR_BYTES = 2_048;

type Change = (bytes: Buffer) => Buffer;
interface Inode {
  live: Buffer;
  durable: Buffer;
  changes: Change[];
}

function resized(bytes: Buffer, size: number): Buffer {
  return size <= bytes.length ? bytes.subarray(0, size) : Buffer.concat([bytes], size);
}

function written(bytes: Buffer, part: Uint8Array, at: number): Buffer {
  const result = resized(bytes, Math.max(bytes.length, at + part.length));
  result.set(part, at);
  return result;
}

/** In a power loss, each sector and each change of a name since its last sync is kept or lost on its own. */
export class FragileFiles implements SyncFiles {
  /** Called before each change and each sync. It may throw. */
  onStep: (step: string) => void = () => {};
  #names = new Map<string, Inode>();
  readonly #durableNames = new Map<string, Inode>();
  readonly #nameChanges: ((names: Map<string, Inode>) => void)[] = [];

  /** The file's content, which a test may change in place. */
  bytesOf(name: string): Buffer {
    return (this.#names.get(name) as Inode).live;
  }

  losePower(isKept: () => boolean): void {
    for (const change of this.#nameChanges.splice(0)) if (isKept()) change(this.#durableNames);
    this.#names = new Map(this.#durableNames);
    for (const inode of this.#names.values()) {
      for (const change of inode.changes.splice(0)) if (isKept()) inode.durable = change(inode.durable);
      inode.live = Buffer.from(inode.durable);
    }
  }

  open(name: string): SyncFile {
    const inode = this.#names.get(name) ?? { live: Buffer.alloc(0), durable: Buffer.alloc(0), changes: [] };
    if (!this.#names.has(name)) this.#changeNames(`create ${name}`, (names) => names.set(name, inode));
    return {
      read: (into, at) => (at < inode.live.length ? inode.live.copy(into, 0, at) : 0),
      write: (bytes, at) => {
        this.onStep(`write ${name}`);
        inode.live = written(inode.live, bytes, at);
        for (let from = 0; from < bytes.length; from += SECTOR_BYTES) {
          const sector = Buffer.from(bytes.subarray(from, from + SECTOR_BYTES));
          inode.changes.push((content) => written(content, sector, at + from));
        }
      },
      truncate: (size) => {
        this.onStep(`truncate ${name}`);
        inode.live = resized(inode.live, size);
        inode.changes.push((content) => resized(content, size));
      },
      sync: () => {
        this.onStep(`sync ${name}`);
        inode.durable = Buffer.from(inode.live);
        inode.changes = [];
      },
      size: () => inode.live.length,
      close() {},
    };
  }

  list(): string[] {
    return [...this.#names.keys()].sort();
  }

  remove(name: string): void {
    if (this.#names.has(name)) this.#changeNames(`remove ${name}`, (names) => names.delete(name));
  }

  rename(from: string, to: string): void {
    const inode = this.#names.get(from) as Inode;
    this.#changeNames(`rename ${from}`, (names) => names.set(to, inode).delete(from));
  }

  sync(): void {
    this.onStep("sync names");
    for (const change of this.#nameChanges.splice(0)) change(this.#durableNames);
  }

  #changeNames(step: string, change: (names: Map<string, Inode>) => void): void {
    this.onStep(step);
    change(this.#names);
    this.#nameChanges.push(change);
  }
}

export function commandAt(position: number, sql: string, maxBytes = 2 ** 30): Apply {
  const seed = Buffer.alloc(SEED_BYTES);
  seed.writeUInt32LE(position, CALLER_BYTES);
  const command = {
    version: LATEST_VERSION,
    seed,
    timeMs: 0,
    maxSteps: 1e8,
    maxBytes,
    migration: 0,
    statements: [{ sql, params: [] }],
  };
  return { type: "apply", position, isSampled: false, bytes: encodeCommand(command) };
}

export const readOf = (sql: string): Parameters<Calls["read"]>[0] => ({ timeMs: 0, maxSteps: 1e8, sql, params: [] });

export class TestEngine {
  readonly replies: EngineReply[] = [];
  readonly engine: Engine;
  readonly #retries: (() => void)[] = [];
  #lastId = 0;

  constructor(files: SyncFiles, frozenBytesMax = 2 ** 28, options: Partial<EngineOptions> = {}) {
    const random = new SeededRandom(1);
    this.engine = new Engine({
      module: sqliteModule(),
      files,
      frozenBytesMax,
      caller: new Uint8Array(CALLER_BYTES),
      random: (length) => random.bytes(length),
      send: (replies) => this.replies.push(...replies),
      after: (_ms, run) => this.#retries.push(run),
      ...options,
    });
  }

  get health(): FileHealth {
    const { trouble, damage } = this.replies.findLast((reply) => reply.type === "health") as FileHealth;
    return { trouble, damage };
  }

  push(...requests: EngineRequest[]): this {
    this.engine.push(requests);
    return this;
  }

  /** Without a position, the log starts with an empty database. */
  expect(position?: number, history = "h"): this {
    return this.push({ type: "expect", history, position: position ?? 0, isStart: position === undefined });
  }

  /** Lets the second pass that the engine waits after an error. */
  retry(): void {
    for (const run of this.#retries.splice(0)) run();
  }

  /** @returns a function that looks up the reply */
  start<Name extends keyof Calls>(name: Name, ...args: Parameters<Calls[Name]>): () => EngineReply | undefined {
    const id = ++this.#lastId;
    this.push({ type: "call", id, name, args, mayOvertake: false });
    return () => this.replies.findLast((reply) => "id" in reply && reply.id === id);
  }

  call<Name extends keyof Calls>(name: Name, ...args: Parameters<Calls[Name]>): ReturnType<Calls[Name]> {
    const find = this.start(name, ...args);
    if (find() === undefined) this.retry();
    const reply = find();
    if (reply?.type !== "answer")
      throw new Error(reply?.type === "failure" ? reply.message : `no answer: ${this.health.trouble}`);
    return reply.value as never;
  }

  rows(sql: string): unknown[][] | undefined {
    const outcome = this.call("read", readOf(sql));
    if ("reason" in outcome) throw new Error(outcome.message);
    return outcome.tables[0]?.rows;
  }

  backup(): Buffer {
    const { bytes } = this.call("freeze", -1, true);
    const copy = Buffer.from(this.call("readFrozen", -1, 0, bytes));
    this.call("thaw", -1);
    return copy;
  }

  /** Receives a member's file, in chunks that do not end with its pages. */
  install(file: Uint8Array, isRepair: boolean): void {
    for (let at = 0; at < file.length; at += 30_000) this.call("receive", -2, at, file.subarray(at, at + 30_000), true);
    this.call("install", -2, isRepair);
  }
}

/** A table `t` with 20 rows of 1,000 bytes, at position 2. */
export const FILLED = [
  commandAt(1, "CREATE TABLE t (id INTEGER PRIMARY KEY, round, text)"),
  commandAt(
    2,
    "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 20) INSERT INTO t SELECT i, 0, printf('%.1000c', 'x') FROM n",
  ),
];
export const nextRound = (position: number): Apply => commandAt(position, "UPDATE t SET round = round + 1");
export const ROUNDS = "SELECT round, count(*) FROM t GROUP BY round";
