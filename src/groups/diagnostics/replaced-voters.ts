/**
 * Recognizes a missing voter that has come back as a new node. A node's identity is in its data directory, so that is
 * what a voter looks like if it starts with the wrong one.
 */

/** What a new node has in common with a missing voter. */
export type Resemblance = "address" | "name";

/** A voter's last contact may be recorded a little after it stopped, and the clocks of two hosts differ. */
const SLACK_MS = 30_000;

export interface SoughtVoter {
  readonly name: string;
  readonly addresses: readonly string[];
  /** The last contact, by the wall clock. Undefined if there was none. */
  readonly heardMs?: number | undefined;
}

/** A member that could vote, but is not a voter. */
export interface NonVoter {
  readonly name: string;
  readonly addresses: readonly string[];
  readonly version: { readonly startMs: number };
}

/**
 * The default name is the host's, which several nodes may share. A name therefore counts only if no other voter has it,
 * and if the node started after the voter was last seen.
 *
 * @param voterNames - of all voters, including the missing one
 */
export function resemblanceOf(
  { name, addresses: [address], heardMs = 0 }: SoughtVoter,
  nonVoters: readonly NonVoter[],
  voterNames: readonly string[],
): Resemblance | undefined {
  if (address !== undefined && nonVoters.some(({ addresses }) => addresses[0] === address)) return "address";
  if (name === "" || voterNames.filter((one) => one === name).length > 1) return undefined;
  return nonVoters.some((node) => node.name === name && node.version.startMs > heardMs - SLACK_MS) ? "name" : undefined;
}
