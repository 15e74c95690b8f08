import { createHash } from "node:crypto";
import { AssertionError, SeededRandom } from "../../../../src/env/index.ts";
import { type GossipInvariantName, GossipViolation } from "./invariants.ts";
import { GossipWorld } from "./world.ts";

/** The result of one gossip run. */
export interface GossipRunResult {
  readonly seed: number;
  readonly verdict: "ok" | "violation";
  /** The broken invariant. `assertion` means that an assertion of the core failed first. */
  readonly invariant?: GossipInvariantName | "assertion";
  readonly message?: string;
  /** SHA-256 of the trace's lines, in hex. */
  readonly traceHash: string;
  readonly events: number;
  readonly virtualMs: number;
  /** The number of faults that had an effect. */
  readonly faults: Readonly<Record<string, number>>;
  /** The number of changes that peers made to their own entries. `joined` and `left` count how often a node saw another peer come and go. */
  readonly changes: number;
  readonly joined: number;
  readonly left: number;
}

/**
 * Runs five to twenty peers that gossip, and checks every catalog after every step. The network loses, doubles, delays, reorders and forges frames,
 * while peers come, leave and crash and clocks jump. Then the faults end, and each peer must know all others. The seed decides everything, so equal
 * seeds give equal traces.
 *
 * @param options.trace - gets each line as it is hashed
 */
export function runGossip(options: { seed: number; trace?: (line: string) => void }): GossipRunResult {
  const hash = createHash("sha256");
  const trace = (line: string): void => {
    hash.update(`${line}\n`);
    options.trace?.(line);
  };
  const { seed } = options;
  const world = new GossipWorld(new SeededRandom(seed, "gossip"), trace);
  const ending = runToEnd(world);
  const { events, faults } = world;
  const { changes, joined, left } = world.counts;
  const virtualMs = Math.floor(world.nowUs / 1_000);
  return { seed, ...ending, traceHash: hash.digest("hex"), events, virtualMs, faults, changes, joined, left };
}

function runToEnd(world: GossipWorld): Pick<GossipRunResult, "verdict" | "invariant" | "message"> {
  try {
    world.run();
    return { verdict: "ok" };
  } catch (error) {
    if (error instanceof GossipViolation) {
      return { verdict: "violation", invariant: error.invariant, message: error.message };
    }
    if (!(error instanceof AssertionError)) throw error;
    return { verdict: "violation", invariant: "assertion", message: error.message };
  }
}
