import type { Entry, Raft } from "../../raft/index.ts";
import { ENTRY_COMMANDS, votersOf } from "../log/entry-codec.ts";
import type { Replica } from "../replica/replica.ts";

/** A restored state is a snapshot at this index. Any other group has its genesis there, and opens later. */
const RESTORED_INDEX = 1;

export interface RestoreGateOptions {
  readonly expect: number | undefined;
  readonly raft: Pick<Raft, "base" | "last" | "commit" | "entriesFrom">;
  readonly replica: Pick<Replica, "establishedIndex" | "origins">;
}

/**
 * Keeps a restored group from serving until it has `expect` voters. It starts with one, and a write that only this
 * voter acknowledged would be lost if the others restored their own backups after its crash.
 *
 * The answer comes from the log, so it survives restarts and leader changes. A group that has ever had `expect` voters
 * or a command is never held again.
 *
 * A held leader agrees on no version, because that would lock out older members that the group still needs as voters.
 */
export class RestoreGate {
  readonly #options: RestoreGateOptions;
  /** An observer has no `expect`, so only a command proves to it that the group has served. */
  readonly #expect: number;
  #isPassed: boolean;

  constructor(options: RestoreGateOptions) {
    this.#options = options;
    this.#expect = options.expect ?? Number.POSITIVE_INFINITY;
    this.#isPassed = this.#expect === 1;
  }

  /**
   * False until the entry that ends the wait is committed. No snapshot may be taken before, because a compacted log
   * counts as having passed. That includes observers, because members fetch snapshots from them.
   */
  get isPassed(): boolean {
    return !this.#isWaitingForVoters() && this.#isPassed;
  }

  /** The number of voters that the group needs before it serves. Undefined if it waits for none. */
  get votersNeeded(): number | undefined {
    return this.#options.expect !== undefined && this.#isWaitingForVoters() ? this.#expect : undefined;
  }

  #isWaitingForVoters(): boolean {
    if (this.#isPassed) return false;
    const { raft, replica } = this.#options;
    const expect = this.#expect;
    if (replica.establishedIndex === undefined) return false;
    const isRestored = replica.establishedIndex === RESTORED_INDEX && replica.origins.length === 0;
    this.#isPassed = !isRestored || raft.base.index > RESTORED_INDEX;
    if (this.#isPassed) return false;
    const passes = (entry: Entry): boolean => entry.kind === ENTRY_COMMANDS || (votersOf(entry)?.length ?? 0) >= expect;
    const first = raft.entriesFrom(RESTORED_INDEX + 1, raft.last.index, Number.MAX_SAFE_INTEGER).find(passes);
    if (first === undefined) return true;
    // An uncommitted entry may still be truncated.
    this.#isPassed = first.index <= raft.commit;
    return false;
  }
}
