import { LIMITS } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { CLOSE, type LinkClose } from "../../wire/index.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import type { HealthOptions } from "./health.ts";

/** A member that stays away for this long no longer counts as one that answers. */
const GONE_MS = 60_000;
/** If both members dial concurrently, one connection replaces the other within this time. */
const DOUBLE_DIAL_US = 2_000_000;

type Options = Pick<HealthOptions, "env" | "group" | "problems" | "directory">;

interface Drops {
  /** Identifies the member's process. Undefined if discovery had already dropped it. */
  startMs: number | undefined;
  /** Undefined while it is connected. */
  brokenMs: number | undefined;
  reconnectedMs: readonly number[];
}

/**
 * Counts how often the connection to each member broke and came back, and reports `link-dropping`. A restart of that
 * member resets its count, because a crash loop is not a fault of the network.
 */
export class DroppingLinks {
  readonly #options: Options;
  readonly #describe: (peer: PeerId) => string;
  readonly #drops = new Map<PeerId, Drops>();

  constructor(options: Options, describe: (peer: PeerId) => string) {
    this.#options = options;
    this.#describe = describe;
  }

  /** The members that have reconnected within `LIMITS.instabilityMs`. */
  get reconnections(): readonly { readonly peer: PeerId; readonly count: number }[] {
    return [...this.#drops.keys()]
      .map((peer) => ({ peer, count: this.countOf(peer) }))
      .filter(({ count }) => count > 0);
  }

  countOf(peer: PeerId): number {
    return this.#drops.get(peer)?.reconnectedMs.length ?? 0;
  }

  onDisconnected({ peer, link, sinceUs }: MemberConnection, { code }: LinkClose): void {
    const { env, directory } = this.#options;
    // The other side may notice a break first, and dial again. A relayed connection is also replaced by a direct one.
    const isReplaced =
      code === CLOSE.groupAlreadyBonded &&
      link.relay === undefined &&
      env.clock.monotonicUs() - sinceUs > DOUBLE_DIAL_US;
    if (!isReplaced && code !== CLOSE.unexpectedClose && code !== CLOSE.keepAliveTimeout) return;
    const startMs = directory.get(peer)?.version.startMs;
    const drops = this.#drops.get(peer) ?? { startMs, brokenMs: undefined, reconnectedMs: [] };
    drops.brokenMs = env.clock.monotonicMs();
    this.#drops.set(peer, drops);
  }

  onConnected({ peer }: MemberConnection): void {
    const drops = this.#drops.get(peer);
    if (drops?.brokenMs === undefined) return;
    drops.brokenMs = undefined;
    drops.reconnectedMs = [...drops.reconnectedMs, this.#options.env.clock.monotonicMs()];
  }

  check(): void {
    const { problems, group } = this.#options;
    for (const [peer, drops] of this.#drops) {
      if (!this.#refresh(peer, drops)) this.#drops.delete(peer);
      const count = this.countOf(peer);
      if (count < LIMITS.instabilityCount) problems.end("link-dropping", peer);
      else if (!problems.hasNodeProblem("duplicate-identity")) {
        const what = `${this.#describe(peer)} answers, but ${reconnectedText(count)} in group \`${group}\``;
        const fix = "check the network to it and its MTU, and whether either process freezes. A restart will not help";
        problems.begin("link-dropping", peer, `${what}: ${fix}`, { isLoggedOnce: true });
      }
    }
  }

  /** @returns false if nothing is left to track */
  #refresh(peer: PeerId, drops: Drops): boolean {
    const nowMs = this.#options.env.clock.monotonicMs();
    // Discovery may learn of a restart only after the new process has connected.
    const startMs = this.#options.directory.get(peer)?.version.startMs;
    drops.startMs ??= startMs;
    if (startMs !== undefined && startMs !== drops.startMs) return false;
    drops.reconnectedMs = drops.reconnectedMs.filter((atMs) => nowMs - atMs < LIMITS.instabilityMs);
    return drops.brokenMs === undefined ? drops.reconnectedMs.length > 0 : nowMs - drops.brokenMs < GONE_MS;
  }
}

export function reconnectedText(count: number): string {
  return `has reconnected ${count} times in ${LIMITS.instabilityMs / 60_000} minutes`;
}
