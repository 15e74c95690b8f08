/** The fields of a `MosaikError` that both clients must agree on. Any other error has the code `other`. */
export interface Failed {
  readonly code: string;
  /** `null` if the error makes no claim about writes. */
  readonly outcome: string | null;
  /** Its wording differs between the clients. */
  readonly message?: string;
}

export interface Settings {
  readonly urls: readonly string[];
  readonly token: string;
  readonly timeoutMs: number;
  /** The scenario's key in the map `stock` and in the locks `shipping`. */
  readonly key: string;
  readonly queue: string;
}

export interface WorkSettings {
  readonly attempts?: number;
  readonly attemptTimeoutMs?: number;
}

/** `count` increments the key together with the job's result, `refuse` throws as in a deploy, and `unencodable` returns a function. */
export type Ending = "return" | "count" | "throw" | "reject" | "refuse" | "postpone" | "unencodable";

/** The shortest lease that a gateway accepts. All locks and workers use it. */
export const LEASE_MS = 5_000;

/** One client, in either language. Python runs all calls but `close` in one thread, so await each before the next. A call rejects with `Failed`. */
export interface Driver {
  get(): Promise<number | null>;
  set(value: unknown): Promise<void>;
  increment(): Promise<number>;
  /** Increments the key in a transaction, which is fenced if `enter` has taken the lock. */
  transact(): Promise<void>;
  close(): Promise<void>;

  /** Enters a block that holds the lock. @returns the fencing token */
  enter(): Promise<number>;
  leave(how: "return" | "throw"): Promise<void>;
  untilLost(): Promise<void>;
  /** Takes the lock without waiting, and keeps it until `close`. */
  tryAcquire(): Promise<boolean>;

  /** Starts a worker whose handlers wait for `end`. The calls below number their runs from 0, in the order in which they start. */
  work(settings: WorkSettings): Promise<void>;
  started(run: number): Promise<{ id: string; attempt: number; progress: unknown }>;
  runCount(): Promise<number>;
  /** Increments the key together with the progress. */
  save(run: number, progress: unknown): Promise<void>;
  untilAborted(run: number): Promise<void>;
  end(run: number, how: Ending): Promise<void>;
  /** Starts a graceful shutdown. */
  stop(): Promise<void>;
  untilStopped(): Promise<void>;
}

export type Connect = (settings: Settings) => Driver;
