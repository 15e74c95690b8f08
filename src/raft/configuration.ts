import { assert } from "../env/index.ts";
import type { Entry, Index, MemberId, RaftOptions, SnapshotMark } from "./types.ts";

interface Established {
  readonly index: Index;
  /** Sorted, without duplicates. */
  readonly voters: readonly MemberId[];
}

/**
 * Tracks the voters, as defined by the latest configuration entry in the log, committed or not (Ongaro's thesis,
 * section 4.1). If a truncation removes that entry, the previous configuration applies again.
 */
export class Configuration {
  readonly #votersOf: RaftOptions["votersOf"];
  readonly #history: Established[] = [];

  constructor(votersOf: RaftOptions["votersOf"]) {
    this.#votersOf = votersOf;
  }

  get voters(): readonly MemberId[] {
    return this.#history[this.#history.length - 1]?.voters ?? NO_MEMBERS;
  }

  /** The index of the entry that defines the current voters, or 0 if there is none. */
  get index(): Index {
    return this.#history[this.#history.length - 1]?.index ?? 0;
  }

  /** Returns the voters that an entry would establish. */
  read(entry: Entry): readonly MemberId[] | undefined {
    const voters = this.#votersOf(entry);
    return voters === undefined ? undefined : sorted(voters);
  }

  /** Called for each appended entry. Returns true if the voters changed. */
  onAppend(entry: Entry): boolean {
    const voters = this.read(entry);
    if (voters === undefined) return false;
    assert(entry.index > this.index, "configurations must be appended in index order");
    this.#history.push({ index: entry.index, voters });
    return true;
  }

  /** Returns the voters at this index, which must not be below that of the last `forgetBefore`. */
  votersAt(index: Index): readonly MemberId[] {
    return this.#history.findLast((established) => established.index <= index)?.voters ?? NO_MEMBERS;
  }

  /** True if the member is a voter, or was one before changes that are not known to be committed. */
  isNeeded(member: MemberId, commit: Index): boolean {
    const inForce = this.#history.findLastIndex((established) => established.index <= commit);
    return this.#history.some(({ voters }, at) => at >= inForce && voters.includes(member));
  }

  /** Forgets configurations that were replaced before this index. */
  forgetBefore(index: Index): void {
    const inForce = this.#history.findLastIndex((established) => established.index <= index);
    if (inForce > 0) this.#history.splice(0, inForce);
  }

  /** Adopts the voters of a snapshot that replaces all entries. */
  restartAt({ index, voters }: SnapshotMark): void {
    this.#history.length = 0;
    if (voters.length > 0) this.#history.push({ index, voters: sorted(voters) });
  }

  onTruncate(from: Index): void {
    while (this.index >= from) this.#history.pop();
  }
}

function sorted(voters: readonly MemberId[]): readonly MemberId[] {
  return [...new Set(voters)].sort();
}

const NO_MEMBERS: readonly MemberId[] = Object.freeze([]);
