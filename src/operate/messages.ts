import { LIMITS, type Outcome } from "../env/index.ts";
import { DecodeError } from "../wire/index.ts";

// The operator protocol: one request and one response per connection, as lines of JSON. In a response, `{"bytes": 5}`
// precedes that many raw bytes. The last line is `{"done": ...}` or `{"error": ...}`: without it, the response is
// incomplete.

const VERSION = 1;
const TASKS = [
  "backup",
  "complete-backup",
  "read-revision",
  "list-groups",
  "control-outbox",
  "find-for-restore",
  "lead",
  "plan-recovery",
  "recover",
  "plan-removal",
  "remove",
  "plan-leave",
  "leave",
  "read-sql",
  "write-sql",
] as const;
/** The tasks that concern the whole node. */
const NODE_TASKS: ReadonlySet<OperatorRequest["task"]> = new Set(["list-groups", "plan-leave", "leave"]);
const LINE_END = 0x0a;

/** The folder in a data directory, for its owner only, and the socket in it. */
export const OPERATOR_FOLDER = "operate";
export const OPERATOR_SOCKET = "node.sock";

export interface OperatorRequest {
  readonly task: (typeof TASKS)[number];
  /** The name of a group. Tasks for the whole node ignore it. */
  readonly group: string;
  /** For `lead` and `remove`: the name, address or id of a voter. Default of `lead`: the one with the longest log. */
  readonly node?: string | undefined;
  /** For `recover`: proceed even if no node could confirm that the other voters are gone. */
  readonly isForced?: boolean;
  /** How long the operator waits for a response. `lead` and `remove` give the group at least this long. */
  readonly timeoutMs?: number | undefined;
  /** For the SQL tasks: a pipeline request of libsql's protocol. The answer's bytes are its response. */
  readonly body?: string;
  /** For `control-outbox`, which validates it. */
  readonly outbox?: unknown;
  /** The interval of continuous backups. For `read-revision` and `backup`. */
  readonly intervalMs?: number;
  /** For `backup`: see `checkBackupClient`. */
  readonly knowsEmits?: boolean;
  /** For `complete-backup`: see `completeBackup`. */
  readonly hasConflict?: boolean;
}

/** What ends a task that waits for other nodes. */
export interface TaskLimit {
  /** Replaces the task's own timeout if it is longer. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

/** The node rejected a task or could not be reached. The message is shown to users. */
export class OperatorError extends Error {
  override readonly name = "OperatorError";
  /** `no-node` if no node could be reached. */
  readonly code: string;
  readonly outcome: Outcome;
  constructor(code: string, message: string, outcome: Outcome = "not-applied") {
    super(message);
    this.code = code;
    this.outcome = outcome;
  }
}

export function encodeRequest(request: OperatorRequest): string {
  return lineOf({ version: VERSION, ...request });
}

/** @throws OperatorError */
export function decodeRequest(line: string): OperatorRequest {
  const { version, task, group, node, isForced, timeoutMs, body, outbox, intervalMs, knowsEmits, hasConflict } =
    fieldsOf(line);
  const known = TASKS.find((one) => one === task);
  if (version !== VERSION || known === undefined) {
    throw new OperatorError(
      "unknown-task",
      "this node runs an older version that does not support this command: upgrade it first",
    );
  }
  return {
    task: known,
    group: NODE_TASKS.has(known) ? "" : textOf(group),
    node: node === undefined ? undefined : textOf(node),
    isForced: isForced === true,
    ...(Number.isSafeInteger(timeoutMs) && { timeoutMs: timeoutMs as number }),
    ...(typeof body === "string" && { body }),
    ...(outbox !== undefined && { outbox }),
    ...(Number.isSafeInteger(intervalMs) && { intervalMs: intervalMs as number }),
    ...(knowsEmits === true && { knowsEmits }),
    ...(hasConflict === true && { hasConflict }),
  };
}

/** @throws OperatorError */
function fieldsOf(line: string): Readonly<Record<string, unknown>> {
  try {
    const fields: unknown = JSON.parse(line);
    if (typeof fields === "object" && fields !== null) return fields as Readonly<Record<string, unknown>>;
  } catch {
    // The same answer as for a number or a text.
  }
  throw malformed();
}

/** @throws OperatorError */
function textOf(value: unknown): string {
  if (typeof value === "string" && value !== "" && Buffer.byteLength(value) <= LIMITS.nameBytesMax) return value;
  throw malformed();
}

function malformed(): OperatorError {
  return new OperatorError("bad-request", "malformed request");
}

/** The line before `length` bytes of an answer. */
export function encodeBytesHead(length: number): string {
  return lineOf({ bytes: length });
}

export function encodeDone(result: object): string {
  return lineOf({ done: result });
}

export function encodeError({ code, message, outcome }: Pick<OperatorError, "code" | "message" | "outcome">): string {
  return lineOf({ error: { code, message, outcome } });
}

function lineOf(value: object): string {
  return `${JSON.stringify(value)}\n`;
}

type Piece =
  | { readonly type: "bytes"; readonly bytes: Uint8Array }
  | { readonly type: "done"; readonly result: unknown };

/** Decodes an answer from pieces of any size. */
export class AnswerReader {
  /** The beginning of a line. */
  #rest: Buffer = Buffer.alloc(0);
  /** Bytes that follow before the next line. */
  #bytesLeft = 0;

  /** @throws OperatorError if the node rejected the task; DecodeError */
  *push(chunk: Buffer): Generator<Piece, void, void> {
    let left: Buffer = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk]);
    while (left.length > 0) {
      if (this.#bytesLeft > 0) {
        const bytes = left.subarray(0, this.#bytesLeft);
        left = left.subarray(bytes.length);
        this.#bytesLeft -= bytes.length;
        yield { type: "bytes", bytes };
        continue;
      }
      const end = left.indexOf(LINE_END);
      if (Math.max(end, 0) > LIMITS.operatorLineBytesMax || (end < 0 && left.length > LIMITS.operatorLineBytesMax)) {
        throw new DecodeError("a line is too long");
      }
      if (end < 0) break;
      const line = left.toString("utf8", 0, end);
      left = left.subarray(end + 1);
      const piece = this.#parseLine(line);
      if (piece !== undefined) yield piece;
    }
    this.#rest = Buffer.from(left);
  }

  #parseLine(line: string): Piece | undefined {
    const { bytes, done, error } = fieldsOf(line);
    if (typeof error === "object" && error !== null) throw errorOf(error);
    if (done !== undefined) return { type: "done", result: done };
    if (!Number.isSafeInteger(bytes) || (bytes as number) < 0)
      throw new DecodeError("a line is neither a chunk header nor a result");
    this.#bytesLeft = bytes as number;
    return undefined;
  }
}

function errorOf(error: { readonly code?: unknown; readonly message?: unknown; readonly outcome?: unknown }): Error {
  // Default to `unknown`, because a caller that gets `not-applied` may retry on a different node.
  const outcome = error.outcome === "not-applied" ? "not-applied" : "unknown";
  return new OperatorError(String(error.code), String(error.message), outcome);
}
