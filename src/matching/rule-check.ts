import { fits, type Peer, type PeerRule } from "../discovery/index.ts";
import { CapturedContext } from "../env/index.ts";

/** `unmeasured`: the peer matches, except that its round trip is not known yet. */
export type Fit = "fits" | "unmeasured" | "unfit";

/** Time to measure a missing round trip. After that the peer does not match. */
export const MEASURE_MS_MAX = 5_000;

/**
 * Applies a rule and a preference that contain user functions. Peers choose their tags and attributes, so an error in
 * these functions must not break the node: a peer that makes `where` throw does not match, and one that makes `prefer`
 * throw ranks last.
 */
export class RuleCheck {
  readonly #rule: PeerRule;
  readonly #prefer: ((peer: Peer) => number) | undefined;
  /** The async context of the call that passed the functions. */
  readonly #context = new CapturedContext();
  #problem: { readonly cause: unknown } | undefined;
  #isTaken = false;

  constructor(rule: PeerRule, prefer: ((peer: Peer) => number) | undefined) {
    this.#rule = rule;
    this.#prefer = prefer;
  }

  /** @param isTooFar - as in `Candidate` */
  fit(peer: Peer, isTooFar = false): Fit {
    if (isTooFar) return "unfit";
    const isUnmeasured = this.#rule.maxRttMs !== undefined && peer.rttMs === undefined;
    const rule = isUnmeasured ? { ...this.#rule, maxRttMs: undefined } : this.#rule;
    if (!this.#callGuarded(() => fits(peer, rule), false)) return "unfit";
    return isUnmeasured ? "unmeasured" : "fits";
  }

  /** Higher is better, never NaN. Without a preference all peers have the same score. */
  score(peer: Peer): number {
    const prefer = this.#prefer;
    if (prefer === undefined) return 0;
    const score: unknown = this.#callGuarded(() => prefer(peer), Number.NEGATIVE_INFINITY);
    return typeof score === "number" && !Number.isNaN(score) ? score : Number.NEGATIVE_INFINITY;
  }

  /** The first error that a function threw, returned once: such a function usually throws for every peer. */
  takeProblem(): { readonly cause: unknown } | undefined {
    if (this.#isTaken || this.#problem === undefined) return undefined;
    this.#isTaken = true;
    return this.#problem;
  }

  #callGuarded<T>(call: () => T, otherwise: T): T {
    try {
      return this.#context.run(call);
    } catch (cause) {
      this.#problem ??= { cause };
      return otherwise;
    }
  }
}
