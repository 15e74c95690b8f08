import { endsWithin, LIMITS, mosaikError, type Scope, type Timer } from "../../env/index.ts";
import type { JoinedMember } from "../../groups/index.ts";

type Export = ReturnType<JoinedMember["member"]["export"]>;
type Step = Awaited<ReturnType<Export["next"]>>;

const NOTHING = new Uint8Array(0);
const CHUNK_BYTES_MAX = 1_024 * 1_024;
/** A request gets an empty chunk after this time, so that the client can tell a busy node from a dead one. */
const WAIT_MS = 1_000;
const CHECK_EVERY_MS = 100;

/** Holds one group's backup while a client fetches it chunk by chunk, and drops it if the client is too slow. */
export class BackupTransfer {
  readonly member: JoinedMember["member"];
  readonly #scope: Scope;
  readonly #ended = new AbortController();
  readonly #chunks: Export;
  readonly #timer: Timer;
  #pending: Promise<Step> | undefined;
  #rest: Uint8Array = NOTHING;
  #isAnswering = false;
  #idleMs = 0;
  /** How long the database's writes have waited for the client, in total. */
  #heldMs = 0;

  constructor({ member }: JoinedMember, scope: Scope) {
    this.member = member;
    this.#scope = scope;
    this.#chunks = member.export(this.#ended.signal);
    this.#timer = scope.every(CHECK_EVERY_MS, () => this.#checkPace());
  }

  /**
   * Returns the next chunk, which may be empty, or the summary after the last one.
   *
   * @throws MosaikError
   */
  async next(): Promise<Step> {
    this.#ended.signal.throwIfAborted();
    this.#idleMs = 0;
    if (this.#rest.length === 0) {
      const step = await this.#readExport();
      if (step.done === true) return step;
      this.#rest = step.value;
    }
    const value = this.#rest.subarray(0, CHUNK_BYTES_MAX);
    this.#rest = this.#rest.subarray(value.length);
    return { value };
  }

  /** Frees the copy of the state, or the database's file. */
  end(reason = "the backup was cancelled"): void {
    const error = mosaikError("closed", reason);
    this.#timer.cancel();
    this.#ended.abort(error);
    this.#chunks.throw(error).catch(() => undefined);
  }

  async #readExport(): Promise<Step> {
    const pending = this.#pending ?? this.#chunks.next();
    this.#pending = pending;
    this.#isAnswering = true;
    try {
      if (!(await endsWithin(this.#scope, WAIT_MS, pending, this.#ended.signal))) return { value: NOTHING };
      this.#pending = undefined;
      return await pending;
    } finally {
      this.#isAnswering = false;
    }
  }

  #checkPace(): void {
    // A local backup would wait for the node's disk too.
    if (this.#isAnswering) return;
    this.#idleMs += CHECK_EVERY_MS;
    if (this.member.file?.holdsWrites === true) this.#heldMs += CHECK_EVERY_MS;
    if (this.#idleMs >= LIMITS.operatorIdleMs) this.end("the backup was cancelled, because its reader stalled");
    if (this.#heldMs >= LIMITS.remoteBackupHoldMsMax)
      this.end("the backup was cancelled, because writes were waiting for it: use a faster link, or a member's host");
  }
}
