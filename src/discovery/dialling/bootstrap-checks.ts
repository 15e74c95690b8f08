import { backoffMs, jitterMs, type Timer } from "../../env/index.ts";
import { isLoopbackAddress } from "../../transport/index.ts";
import type { BootstrapAddressesInit } from "./bootstrap-addresses.ts";
import type { BootstrapItem, BootstrapSource } from "./bootstrap-items.ts";

/**
 * The time between two checks for unknown peers. It doubles from `firstMs` to `maxMs` after the start. It also grows
 * with the network, from `peers` to `peersMax` peers. There it is 5 minutes on average, and 10 at most.
 */
const CHECK_MS = { firstMs: 5_000, maxMs: 60_000, peers: 10, peersMax: 50 };
/** The wait for a check is adjusted to the size of the network at this interval. */
const CHECK_STEP_MS = 60_000;

interface BootstrapChecksInit
  extends Pick<BootstrapAddressesInit, "env" | "scope" | "nowMs" | "peerCount" | "hasNeighbours" | "peersByAddress"> {
  readonly items: () => readonly BootstrapItem[];
  readonly resolveItem: (bootstrap: BootstrapItem) => void;
  readonly dialSource: (bootstrap: BootstrapItem, source: BootstrapSource, isCheck: boolean) => void;
}

/**
 * Checks for unknown peers behind the bootstrap addresses.
 *
 * A load balancer leads to many peers at one address, and a name can lead to new addresses. So this node periodically
 * resolves all names, and dials one source although it has enough links. Both ends then compare their catalogs.
 */
export class BootstrapChecks {
  /** Checks for unknown peers since the start, or since this node was last alone. */
  #checks = 0;
  #checking: Timer | undefined;
  readonly #init: BootstrapChecksInit;

  constructor(init: BootstrapChecksInit) {
    this.#init = init;
  }

  /** Returns to the shortest interval, after the check that is already planned. */
  resetInterval(): void {
    this.#checks = 0;
  }

  /**
   * Plans the next check. The wait follows the size of the network, which may change meanwhile.
   *
   * In a large network the part that depends on its size is drawn from zero to twice its mean. So one of many nodes
   * always checks soon.
   */
  scheduleProbe(): void {
    const { env, scope, peerCount, nowMs } = this.#init;
    const beganMs = nowMs();
    const meanMs = backoffMs(this.#checks + 1, CHECK_MS);
    const waitMs = jitterMs(env.random, meanMs);
    const moreMs = 2 * waitMs - meanMs;
    const wait = (): void => {
      const scale = Math.min(CHECK_MS.peersMax, Math.max(CHECK_MS.peers, peerCount())) / CHECK_MS.peers;
      const leftMs = beganMs + waitMs + Math.ceil(moreMs * (scale - 1)) - nowMs();
      if (leftMs > 0) {
        this.#checking = scope.after(Math.min(leftMs, CHECK_STEP_MS), wait);
        return;
      }
      this.#checks += 1;
      this.scheduleProbe();
      this.#probeUnknownSource();
    };
    this.#checking?.cancel();
    wait();
  }

  /**
   * Dials one source whose address is in no peer's entry, or has passed to a different peer. Behind a load balancer or
   * a published port another peer may answer each time. Sources with a peer id are skipped, because only that peer can
   * answer there.
   */
  #probeUnknownSource(): void {
    const { env, hasNeighbours, peersByAddress: reported } = this.#init;
    if (!hasNeighbours()) return;
    const candidates: (readonly [BootstrapItem, BootstrapSource])[] = [];
    const owners = reported();
    for (const bootstrap of this.#init.items()) {
      if (bootstrap.timer === undefined) this.#init.resolveItem(bootstrap);
      for (const source of bootstrap.sources.values()) {
        if (source.id !== undefined) continue;
        const isIdle = source.timer === undefined && !source.isDialling;
        const owner = owners.get(source.address);
        // A loopback address in the entry of another peer means that peer's host.
        const expected = source.peer ?? (isLoopbackAddress(source.address) ? undefined : owner);
        const isOwned = owner !== undefined && owner === expected;
        if (isIdle && !isOwned) candidates.push([bootstrap, source]);
      }
    }
    const chosen = candidates[candidates.length > 1 ? env.random.below(candidates.length) : 0];
    if (chosen !== undefined) this.#init.dialSource(...chosen, true);
  }
}
