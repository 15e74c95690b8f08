import type { Index } from "../../raft/index.ts";
import type { CommandPlace } from "../log/failure-records.ts";

/** What a command threw. Anything can be thrown, even `undefined`. */
export interface Thrown {
  readonly cause: unknown;
}

/**
 * How certain it is that a failed command has no effect on any member. `doubtful`: it may have taken effect elsewhere.
 * `certain`: its leader applied it before any other member could. `recorded`: the log records the failure.
 */
export type FailureCertainty = "doubtful" | "certain" | "recorded";

/**
 * What this member knows of a failed command. Most commands share one of three such objects, because a client may
 * repeat a bad request thousands of times.
 */
interface Failure {
  readonly certainty: FailureCertainty;
  /** What the command threw, for its caller on this node. */
  readonly thrown?: Thrown;
}

const SHARED_FAILURES: Readonly<Record<FailureCertainty, Failure>> = {
  doubtful: { certainty: "doubtful" },
  certain: { certainty: "certain" },
  recorded: { certainty: "recorded" },
};
const CERTAINTIES: readonly FailureCertainty[] = ["doubtful", "certain", "recorded"];

/**
 * The commands in the log that this member knows to have failed, because they threw here, the log records them, or
 * another member reported them. They have no effect, even if the state machine could apply them now.
 * A failure is remembered as long as its entry is in the log.
 */
export class FailedCommands {
  readonly #byEntry = new Map<Index, Map<number, Failure>>();
  /** Batches whose `applyBatch` threw, by the place of their first command. */
  readonly #apart = new Map<Index, Set<number>>();

  get size(): number {
    let size = 0;
    for (const failures of this.#byEntry.values()) size += failures.size;
    return size;
  }

  /** A copy for another replica of the same log. */
  copy(): FailedCommands {
    const copy = new FailedCommands();
    for (const [index, failures] of this.#byEntry) copy.#byEntry.set(index, new Map(failures));
    for (const [index, ordinals] of this.#apart) copy.#apart.set(index, new Set(ordinals));
    return copy;
  }

  /** The failures in one entry, by offset. Undefined if there are none, which is the usual case. */
  in(index: Index): ReadonlyMap<number, Failure> | undefined {
    return this.#byEntry.get(index);
  }

  has({ index, ordinal }: CommandPlace): boolean {
    return this.#byEntry.get(index)?.has(ordinal) === true;
  }

  /** What is known of one failure. Undefined if the command did not fail, as far as this member knows. */
  of({ index, ordinal }: CommandPlace): Failure | undefined {
    return this.#byEntry.get(index)?.get(ordinal);
  }

  isRecorded(place: CommandPlace): boolean {
    return this.of(place)?.certainty === "recorded";
  }

  /**
   * Records a failure, whether local or reported by another member. This never lowers the certainty of a known failure.
   */
  add(place: CommandPlace, certainty: FailureCertainty, thrown?: Thrown): void {
    const known = this.of(place);
    const rank = Math.max(
      CERTAINTIES.indexOf(certainty),
      known === undefined ? 0 : CERTAINTIES.indexOf(known.certainty),
    );
    const highest = CERTAINTIES[rank] as FailureCertainty;
    const cause = known?.thrown ?? thrown;
    this.#storeFailure(place, cause === undefined ? SHARED_FAILURES[highest] : { certainty: highest, thrown: cause });
  }

  /** Called when the leader changes. Another leader may get another result, so certain failures become doubtful. */
  onLeaderChange(): void {
    for (const failures of this.#byEntry.values()) {
      for (const [ordinal, { certainty, thrown }] of failures) {
        if (certainty !== "certain") continue;
        failures.set(ordinal, thrown === undefined ? SHARED_FAILURES.doubtful : { certainty: "doubtful", thrown });
      }
    }
  }

  /** Drops the error of a command, once its caller has it. */
  forgetThrown(place: CommandPlace): void {
    const known = this.of(place);
    if (known !== undefined) this.#storeFailure(place, SHARED_FAILURES[known.certainty]);
  }

  /**
   * Called when `applyBatch` threw for the batch that starts at this place. Its commands are then applied one by one,
   * so that those that do not throw take effect.
   */
  applySeparately({ index, ordinal }: CommandPlace): void {
    const known = this.#apart.get(index);
    if (known === undefined) this.#apart.set(index, new Set([ordinal]));
    else known.add(ordinal);
  }

  isAppliedSeparately({ index, ordinal }: CommandPlace): boolean {
    return this.#apart.get(index)?.has(ordinal) === true;
  }

  /** The failed commands in the entries after `after`, up to `upTo`. */
  between(after: Index, upTo: Index): readonly CommandPlace[] {
    if (this.#byEntry.size === 0) return [];
    const isWide = upTo - after > this.#byEntry.size;
    const entries = isWide ? this.#byEntry.keys() : Array.from({ length: upTo - after }, (_, at) => after + 1 + at);
    const places: CommandPlace[] = [];
    for (const index of entries) {
      if (index <= after || index > upTo) continue;
      for (const ordinal of this.#byEntry.get(index)?.keys() ?? []) places.push({ index, ordinal });
    }
    return places;
  }

  /**
   * Called when the state came from another member, with all failures up to this entry recorded. Commands that failed
   * only here have taken effect in that state.
   */
  onRestored(upTo: Index): void {
    for (const [index, failures] of this.#byEntry) {
      if (index > upTo) continue;
      for (const [ordinal, { certainty }] of failures) if (certainty !== "recorded") failures.delete(ordinal);
      if (failures.size === 0) this.#byEntry.delete(index);
    }
  }

  /** Called when the log was compacted up to this entry. */
  forget(upTo: Index): void {
    for (const entries of [this.#byEntry, this.#apart]) {
      for (const index of entries.keys()) if (index <= upTo) entries.delete(index);
    }
  }

  #storeFailure({ index, ordinal }: CommandPlace, failure: Failure): void {
    const known = this.#byEntry.get(index);
    if (known === undefined) this.#byEntry.set(index, new Map([[ordinal, failure]]));
    else known.set(ordinal, failure);
  }
}
