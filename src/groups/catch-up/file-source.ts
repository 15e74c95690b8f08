import type { Clock } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { Index } from "../../raft/index.ts";
import type { MemberConnection } from "../peers/member-connection.ts";

/**
 * A source is kept for this long after its last progress. Its reads wait behind its commands, and a copy from another
 * member starts from scratch.
 */
const GRACE_MS = 30_000;

/** How far the copy of a `StateFile` has come. */
export interface FileProgress {
  readonly source: PeerId;
  readonly bytes: number;
  /** Undefined while the source is hashing its file. */
  readonly totalBytes: number | undefined;
}

/**
 * Chooses the one member that is asked for its `StateFile`. Files differ in their bytes, so a copy has a single source,
 * and each member that is asked freezes and reads its whole file. A member that does not answer is replaced with the
 * next request, and all get their turn.
 */
export class FileSource {
  readonly #clock: Clock;
  readonly #asked = new Set<PeerId>();
  #connection: MemberConnection | undefined;
  #keptUntilMs = 0;
  #preparing: Index | undefined;
  #reports = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The member that is working on the copy, if any. */
  get active(): MemberConnection | undefined {
    return this.#connection?.isOpen === true && this.#clock.monotonicMs() < this.#keptUntilMs
      ? this.#connection
      : undefined;
  }

  /** The index of the snapshot that the source is about to offer. */
  get preparing(): Index | undefined {
    return this.active && this.#preparing;
  }

  /** Grows while a source prepares its offer. */
  get reports(): number {
    return this.#reports;
  }

  /**
   * The member to ask now.
   *
   * @param candidates - the best first
   */
  choose(candidates: readonly MemberConnection[]): MemberConnection | undefined {
    if (this.active !== undefined) return this.active;
    if (candidates.every(({ peer }) => this.#asked.has(peer))) this.#asked.clear();
    const next = candidates.find(({ peer }) => !this.#asked.has(peer));
    if (next !== undefined) this.#asked.add(next.peer);
    return next;
  }

  /**
   * A member has hashed more of its file.
   *
   * @param index - that of its snapshot, or 0 if it has given up
   */
  onPreparing(connection: MemberConnection, index: Index): void {
    if (index === 0) return this.drop(connection);
    if (!this.onProgress(connection)) return;
    this.#preparing = index;
    this.#reports++;
  }

  /**
   * A member has sent an offer or a chunk. An answer to an earlier request counts too.
   *
   * @returns false if another member is the source
   */
  onProgress(connection: MemberConnection): boolean {
    if ((this.active ?? connection) !== connection) return false;
    this.#connection = connection;
    this.#keptUntilMs = this.#clock.monotonicMs() + GRACE_MS;
    this.#preparing = undefined;
    return true;
  }

  /**
   * The next request goes to another member.
   *
   * @param connection - only if this is the source
   */
  drop(connection = this.#connection): void {
    if (connection === this.#connection) this.#connection = undefined;
  }
}
