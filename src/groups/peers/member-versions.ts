import { LIMITS } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { Support } from "../log/version-agreement.ts";

/** Maximum levels remembered. A deploy produces fewer, but a peer may report anything. */
const SEEN_MAX = 64;
/** A deploy may still be rolled back for this long. */
const SETTLE_MS = 600_000;
/** Discovery finds each peer that is up and reachable within this time. */
const FIND_MS = 3_000;

/** The log format and state machine version of a peer. */
type Level = Pick<Support, "format" | "version">;

/**
 * Tracks what each peer can apply, and when a peer with a lower level was last connected. A deploy is settled once no
 * peer has lacked its format or version for a while.
 */
export class MemberVersions {
  readonly #nowUs: () => number;
  readonly #settleMs: Readonly<Record<keyof Level, number>>;
  /** When this process started tracking. */
  readonly #sinceUs: number;
  /** The latest report from each peer, newest last. */
  readonly #last = new Map<PeerId, Support>();
  /** When each level was last seen on a peer, newest last. */
  readonly #seen = new Map<string, { readonly level: Level; readonly untilUs: number }>();

  /**
   * @param settleMs - a level is settled after no peer has lacked it for this long
   * @param versionDelayMs - the same for the state machine's version. A format waits at least as long, because it would
   * end the time for a rollback too
   */
  constructor(nowUs: () => number, settleMs = SETTLE_MS, versionDelayMs = settleMs) {
    this.#nowUs = nowUs;
    this.#settleMs = { format: Math.max(settleMs, versionDelayMs), version: versionDelayMs };
    this.#sinceUs = nowUs();
  }

  /** The time that a deploy of the state machine leaves for a rollback. */
  get versionDelayMs(): number {
    return this.#settleMs.version;
  }

  /** Discovery has run long enough that any peer not seen yet is down or unreachable. */
  get hasChecked(): boolean {
    return this.#nowUs() - this.#sinceUs >= FIND_MS * 1_000;
  }

  /** Records what a peer can apply. */
  record(peer: PeerId, support: Support): void {
    this.onGone(peer);
    this.#last.delete(peer);
    this.#last.set(peer, support);
    forgetOldest(this.#last, LIMITS.memberConnectionsMax);
  }

  /** Called when a peer has disconnected. Its last report is kept. */
  onGone(peer: PeerId): void {
    const level = this.#last.get(peer);
    if (level !== undefined) this.onSeen(level);
  }

  /** A peer had this level until now. For observers, which are too many to remember one by one. */
  onSeen(level: Level): void {
    const key = `${level.format}/${level.version}`;
    this.#seen.delete(key);
    this.#seen.set(key, { level, untilUs: this.#nowUs() });
    forgetOldest(this.#seen, SEEN_MAX);
  }

  /** The last report of a peer, connected or not. */
  lastOf(peer: PeerId): Support | undefined {
    return this.#last.get(peer);
  }

  /**
   * The time in ms until this format or version is settled, if no peer with a lower one connects. 0 if it is settled
   * now. Connected peers are not considered: the caller asks them.
   */
  settlesInMs(what: keyof Level, value: number): number {
    let lackedUs = this.#sinceUs;
    for (const { level, untilUs } of this.#seen.values()) {
      if (level[what] < value) lackedUs = Math.max(lackedUs, untilUs);
    }
    return Math.max(0, this.#settleMs[what] - (this.#nowUs() - lackedUs) / 1_000);
  }
}

function forgetOldest<K>(map: Map<K, unknown>, sizeMax: number): void {
  if (map.size > sizeMax) map.delete(map.keys().next().value as K);
}
