export interface Counts {
  ok: number;
  failed: number;
}

/** Measured after garbage collection. Only `rssBytes` includes the threads of the database and the disk. */
export interface Usage {
  /** Without compiled code, which V8 keeps adding for a long time on a slow host. */
  readonly heapBytes: number;
  readonly bufferBytes: number;
  readonly rssBytes: number;
  readonly descriptors: number;
}

export interface Details {
  /** The length of each of a member's logs, by group. */
  readonly logEntries?: Readonly<Record<string, number>>;
  /** The live data in a member's collections and database. */
  readonly dataBytes?: number;
  /** The timers that have fired, and the ends of their jobs that `onEnd` has reported. `failed` counts those that are overdue. */
  readonly reminders?: Readonly<Record<"timers" | "outcomes", Counts>>;
  /** The codes of the problems that a member has had since it started. */
  readonly problemCodes?: readonly string[];
  /** The client's requests since the start, by operation. */
  readonly requests?: Readonly<Record<string, Counts>>;
  /** How many of the failed requests overlapped a graceful restart, and no crash. */
  readonly lostRequests?: number;
  /** The client's latency since the previous sample. */
  readonly latencyMs?: { readonly p50: number; readonly p99: number };
}

/** What the harness does to a member's URL next. The client stands in for the load balancer, so it drains that URL for a graceful restart. */
export interface Phase {
  readonly kind: "graceful" | "crash" | "running";
  readonly url: string;
}

export interface ProcessSample extends Usage, Details {
  readonly pid: number | undefined;
  /** The size of the data directory and the temporary files. */
  readonly diskBytes: number;
  readonly files: number;
}

export interface Sample {
  readonly seconds: number;
  /** Lacks a process that was restarting, or did not answer in time. */
  readonly processes: Readonly<Record<string, ProcessSample>>;
  /** Restarts, observers and backups since the start. */
  readonly events: Readonly<Record<string, Counts>>;
}
