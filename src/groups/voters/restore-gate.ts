import type { Entry, Raft } from "../../raft/index.ts";
import { ENTRY_COMMANDS, votersOf } from "../entries/index.ts";
import type { Replica } from "../replica/index.ts";

/** A restored state is a snapshot at this index. Any other group has its genesis there, and opens later. */
const RESTORED_INDEX = 1;

export interface RestoreGateOptions {
  readonly expect: number | undefined;
  readonly raft: Pick<Raft, "base" | "last" | "commit" | "entriesFrom">;
  readonly replica: Pick<Replica, "establishedIndex" | "origins">;
}

/**
 * Keeps a restored group from serving until it has `expect` voters. It starts with one, and a write that only this voter acknowledged would be lost if the
 * others restored their own backups after its crash.
 *
 * The answer comes from the log, so it survives restarts and leader changes. A group that has ever had `expect` voters or a command is never held again.
 */
export class RestoreGate {
  readonly #o: RestoreGateOptions;
  #isPassed: boolean;

  constructor(options: RestoreGateOptions) {
    this.#o = options;
    this.#isPassed = (options.expect ?? 1) === 1;
  }

  /** False until the entry that ends the wait is committed. No snapshot may be taken before, because a compacted log counts as having passed. */
  get isPassed(): boolean {
    return this.votersNeeded === undefined && this.#isPassed;
  }

  /** The number of voters that the group needs before it serves. Undefined if it waits for none. */
  get votersNeeded(): number | undefined {
    if (this.#isPassed) return undefined;
    const { expect = 1, raft, replica } = this.#o;
    if (replica.establishedIndex === undefined) return undefined;
    const isRestored = replica.establishedIndex === RESTORED_INDEX && replica.origins.length === 0;
    this.#isPassed = !isRestored || raft.base.index > RESTORED_INDEX;
    if (this.#isPassed) return undefined;
    const passes = (entry: Entry): boolean => entry.kind === ENTRY_COMMANDS || (votersOf(entry)?.length ?? 0) >= expect;
    const first = raft.entriesFrom(RESTORED_INDEX + 1, raft.last.index, Number.MAX_SAFE_INTEGER).find(passes);
    if (first === undefined) return expect;
    // An uncommitted entry may still be truncated.
    this.#isPassed = first.index <= raft.commit;
    return undefined;
  }
}
