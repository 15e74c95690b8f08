import type { Mode, Traits } from "./guard.ts";
import type { Sandbox } from "./sandbox.ts";

const CACHE_MAX = { statements: 256, bytes: 16 * 1_024 * 1_024 };
const STATUS_MEMORY_USED = 99;
/** The only pragma that is cached. */
export const FREE_PAGES = "PRAGMA freelist_count";

/** A compiled statement. */
export interface Prepared {
  readonly at: number;
  readonly traits: Traits;
  readonly isRead: boolean;
  readonly mayStoreRowid: boolean;
}

/** Keeps the compiled statements of one connection, and finalizes those that it drops. */
export class StatementCache {
  readonly #box: Sandbox;
  /** Own statements are cached separately, because the guard has not checked them. */
  readonly #own = new Map<string, Prepared>();
  readonly #user = new Map<string, Prepared>();
  #userBytes = 0;

  constructor(box: Sandbox) {
    this.#box = box;
  }

  get(mode: Mode, sql: string): Prepared | undefined {
    return (mode === "own" ? this.#own : this.#user).get(sql);
  }

  /** Takes over a statement after its first run. */
  keepOrFinalize(mode: Mode, sql: string, prepared: Prepared): void {
    // A pragma takes effect while it is compiled.
    if (prepared.traits.isPragma && !(mode === "own" && sql === FREE_PAGES)) this.#box.c.sqlite3_finalize(prepared.at);
    else if (mode === "own") this.#own.set(sql, prepared);
    // Whether the guard allows a temporary object depends on the command.
    else if (prepared.traits.changesSchema) this.#box.c.sqlite3_finalize(prepared.at);
    else this.#remember(sql, prepared);
  }

  #remember(sql: string, prepared: Prepared): void {
    if (this.#user.size >= CACHE_MAX.statements || this.#userBytes >= CACHE_MAX.bytes) this.dropUserStatements();
    this.#userBytes += this.#box.c.sqlite3_stmt_status(prepared.at, STATUS_MEMORY_USED, 0);
    this.#user.set(sql, prepared);
  }

  dropUserStatements(): void {
    for (const { at } of this.#user.values()) this.#box.c.sqlite3_finalize(at);
    this.#user.clear();
    this.#userBytes = 0;
  }
}
