import type { Entry, Index } from "../../raft/index.ts";
import { ENTRY_COMMANDS } from "../log/entry-codec.ts";
import { lastMachineIn, type MachineRecord, recordInSnapshotName } from "../log/machine-record.ts";
import type { Replica } from "../replica/replica.ts";

export interface MachineCheckOptions {
  readonly replica: Replica;
  /** The last entry that was queued for the replica. */
  readonly queued: () => Index;
  /** The end of the longest log among the connected members. 0 if there is none. */
  readonly lastOfOthers: () => Index;
  readonly isLeader: () => boolean;
  /** Pauses applying, and returns a function that resumes it. */
  readonly hold: () => () => void;
  /** Asks for a snapshot of this index or a later one. */
  readonly wantSnapshot: (from: Index) => void;
}

/**
 * Keeps entries and snapshots from other members away from a state machine that they were not recorded for. Only the
 * last record counts, because the group may have been renamed. Applying therefore pauses at a record that does not
 * match, and the replica halts if no matching one follows.
 *
 * A log from 0.3.0 or earlier has commands before its first record. If this build has several codecs, applying pauses
 * there too, until that record names their codec or the log ends without one.
 */
export class MachineCheck {
  readonly #options: MachineCheckOptions;
  /** Set while applying is paused. Without `record`, it waits for the first one. */
  #suspect: { readonly record?: MachineRecord; readonly resume: () => void } | undefined;
  #wantedFrom: Index = 0;

  constructor(options: MachineCheckOptions) {
    this.#options = options;
  }

  /** The state may belong to a different state machine, so it must not be read. */
  get isInDoubt(): boolean {
    return this.#suspect !== undefined;
  }

  /** Called before committed entries are queued. */
  onCommitted(entries: readonly Entry[]): void {
    const { recorded } = this.#options.replica;
    recorded.foresee(entries);
    this.#onRecord(lastMachineIn(entries));
    // A leader has the whole log, and appends the first record only after it has applied the commands.
    if (recorded.wouldGuessCodec && !this.#options.isLeader() && entries.some(({ kind }) => kind === ENTRY_COMMANDS))
      this.#suspect ??= { resume: this.#options.hold() };
  }

  /**
   * Replaces the state with a snapshot.
   *
   * @param name - the snapshot's name of the state machine
   * @param restore - also resumes applying
   */
  restore(name: string, restore: () => void): void {
    const record = recordInSnapshotName(name);
    this.#suspect = record && this.#isForeign(record) ? { record, resume: () => {} } : undefined;
    restore();
    if (this.#suspect !== undefined) this.#suspect = { ...this.#suspect, resume: this.#options.hold() };
  }

  /** @param isFollowing - another member leads, which shows that this state machine is the group's */
  tick(isFollowing: boolean): void {
    const { replica, queued, lastOfOthers, isLeader } = this.#options;
    if (this.#suspect === undefined) return this.#renewSnapshot(isFollowing);
    if (this.#suspect.record === undefined && isLeader()) return this.#release();
    if (replica.failure === undefined && queued() < (lastOfOthers() || Number.POSITIVE_INFINITY)) return;
    replica.requireMachine(this.#suspect.record);
    this.#release();
  }

  /** Replaces a snapshot that has a previous record, or that lost the record because a version up to 0.3.0 wrote it. */
  #renewSnapshot(isFollowing: boolean): void {
    const { replica, wantSnapshot } = this.#options;
    const isLost = isFollowing && replica.restoredIndex > 0 && replica.recorded.isMissing;
    const from = isLost ? replica.restoredIndex + 1 : replica.renamedIndex;
    if (from <= this.#wantedFrom || from > replica.index || !replica.hasSnapshots) return;
    this.#wantedFrom = from;
    wantSnapshot(from);
  }

  #onRecord(record: MachineRecord | undefined): void {
    if (record === undefined) return;
    if (this.#isForeign(record)) this.#suspect = { record, resume: this.#suspect?.resume ?? this.#options.hold() };
    else this.#release();
  }

  #isForeign(record: MachineRecord): boolean {
    const { replica } = this.#options;
    return replica.failure === undefined && replica.recorded.mismatchWith(record) !== undefined;
  }

  #release(): void {
    const suspect = this.#suspect;
    this.#suspect = undefined;
    suspect?.resume();
  }
}
