import type { Lease } from "../../../../src/index.ts";
import { RunViolation } from "../../invariants/index.ts";
import { type Home, isAlive } from "./client.ts";

/** A lease that an application received. */
export interface Holding {
  readonly home: Home;
  readonly key: string;
  /** The `permits` that the application asked for. */
  readonly permits: number;
  readonly lease: Lease;
}

/** Tracks all leases of a run, and checks `isHeld` and `token` as the applications see them. */
export class Holders {
  /** The leases of each key that have not been released. */
  readonly #holdings = new Map<string, Set<Holding>>();
  /** The token of the last exclusive lease of each key. Other leases may share a token, if one command grants them. */
  readonly #exclusiveTokens = new Map<string, number>();
  #highestToken = 0;

  /** The highest token that any application has received. */
  get highestToken(): number {
    return this.#highestToken;
  }

  /**
   * @param floor - `highestToken` when the call started. Concurrent calls may return in any order
   * @throws RunViolation `tokens-grow`, `lock-holders`
   */
  add(holding: Holding, floor: number): void {
    const { home, key, permits, lease } = holding;
    const got = `${home.node.name} got token ${lease.token} for ${key}`;
    if (lease.token <= floor) throw new RunViolation("tokens-grow", `${got}, but ${floor} was issued before it asked`);
    this.#highestToken = Math.max(this.#highestToken, lease.token);
    this.#holdings.set(key, (this.#holdings.get(key) ?? new Set()).add(holding));
    this.check();
    const previous = this.#exclusiveTokens.get(key) ?? 0;
    if (lease.token <= previous)
      throw new RunViolation("tokens-grow", `${got}, but the previous holder had ${previous}`);
    if (permits === 1) this.#exclusiveTokens.set(key, lease.token);
  }

  /** Call this once `release` has returned. */
  remove(holding: Holding): void {
    this.#holdings.get(holding.key)?.delete(holding);
  }

  /**
   * Runs after every event. Paused processes count too, because `isHeld` reads the clock.
   *
   * @throws RunViolation `lock-holders`
   */
  check(): void {
    for (const [key, holdings] of this.#holdings) {
      if (holdings.size < 2) continue;
      for (const holding of holdings) if (!isAlive(holding.home)) holdings.delete(holding);
      const held = [...holdings].filter(({ lease }) => lease.isHeld);
      if (held.every(({ permits }) => held.length <= permits)) continue;
      const names = held.map(
        ({ home, lease, permits }) => `${home.node.name} (token ${lease.token}, permits ${permits})`,
      );
      throw new RunViolation("lock-holders", `${key} is held by ${names.join(" and ")}`);
    }
  }
}
