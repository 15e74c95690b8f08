import type { MemberId } from "./types.ts";

/** Returns the number of voters that are a majority of `count`. */
export function majority(count: number): number {
  return Math.floor(count / 2) + 1;
}

/**
 * Returns the highest value that a majority has reached: the index to commit for match indexes, or the confirmed round
 * for rounds.
 */
export function reachedByMajority(values: readonly number[]): number {
  const needed = majority(values.length);
  let highest = 0;
  for (const value of values) {
    if (value <= highest) continue;
    let reached = 0;
    for (const other of values) if (other >= value) reached++;
    if (reached >= needed) highest = value;
  }
  return highest;
}

export type BallotResult = "won" | "lost" | "open";

/** @param votes - one per voter, undefined if it has not replied. With no voters, the ballot is lost */
export function ballotResult(votes: readonly (boolean | undefined)[]): BallotResult {
  let granted = 0;
  let refused = 0;
  for (const vote of votes) {
    if (vote === true) granted++;
    else if (vote === false) refused++;
  }
  const needed = majority(votes.length);
  if (granted >= needed) return "won";
  return votes.length - refused < needed ? "lost" : "open";
}

/**
 * The votes of one campaign. Only voters count. A rejection after a granted vote is ignored, because the vote is on the
 * voter's disk.
 */
export class Ballot {
  readonly #voters: readonly MemberId[];
  readonly #votes = new Map<MemberId, boolean>();

  constructor(voters: readonly MemberId[]) {
    this.#voters = voters;
  }

  record(voter: MemberId, isGranted: boolean): BallotResult {
    if (isGranted || !this.#votes.has(voter)) this.#votes.set(voter, isGranted);
    return ballotResult(this.#voters.map((member) => this.#votes.get(member)));
  }

  hasAnswered(voter: MemberId): boolean {
    return this.#votes.has(voter);
  }
}

/**
 * True if two configurations differ by at most one voter, so that their majorities always overlap (Ongaro's thesis,
 * section 4.1). The first configuration has no predecessor to overlap with.
 */
export function isSingleChange<T>(before: readonly T[], after: readonly T[]): boolean {
  if (before.length === 0) return true;
  const added = after.filter((voter) => !before.includes(voter)).length;
  const removed = before.filter((voter) => !after.includes(voter)).length;
  return after.length > 0 && added + removed <= 1;
}
