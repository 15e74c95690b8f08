import { alignedDelayMs, type Env, type Timer } from "../env/index.ts";
import type { PeerId } from "../identity/index.ts";
import type { Link } from "../wire/index.ts";
import type { ConnectedRelay } from "./endpoint-types.ts";

const CHECK_MS = 500;
/**
 * The checks without a byte after which the relay is probed, the other relays are probed, and the relay counts as
 * silent. Then they start again.
 */
const CHECKS = { probe: 1, probeOthers: 2, silent: 4 } as const;

export interface RelayMonitorOptions {
  readonly env: Env;
  readonly links: ReadonlySet<Link>;
  readonly relays: () => readonly ConnectedRelay[];
  /** Whether the link's protocol would move it away from a silent relay. */
  readonly isMovable: (link: Link) => boolean;
  /** Called again every two seconds while the relay stays silent and carries such a link. */
  readonly onSilent: (relay: PeerId) => void;
}

/**
 * Notices long before the keep-alive timeout that one relay has stopped responding. Its timer runs only while a relay
 * carries a movable link, and there is another relay to move to.
 *
 * - Any byte from the relay or through it counts, because the answer to a probe may wait behind data on a slow network.
 * - Another relay must have answered meanwhile, because otherwise this node's own network may be down.
 * - It counts checks rather than time, so a process that was blocked does not blame its relay.
 *
 * Silence proves nothing, so it closes no link.
 */
export class RelayMonitor {
  readonly #options: RelayMonitorOptions;
  readonly #receivedBytes = new WeakMap<Link, number>();
  /** The checks since the last byte, for the relays that carry a movable link. */
  #quietChecks = new Map<PeerId, number>();
  /** The relays that the previous check heard. */
  #heardBefore: ReadonlySet<PeerId> = new Set();
  /** The `receivedBytes` of the link to a relay when it was found silent. */
  readonly #silentAtBytes = new WeakMap<Link, number>();
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(options: RelayMonitorOptions) {
    this.#options = options;
  }

  /** True until the relay responds again, or its link closes. */
  has(relay: PeerId): boolean {
    return this.#options
      .relays()
      .some(({ link }) => link.remoteId === relay && this.#silentAtBytes.get(link) === link.receivedBytes);
  }

  /** Called with each new link in a network with relays, because it may be relayed, or lead to a second relay. */
  watch(): void {
    const { env } = this.#options;
    if (!this.#isClosed) this.#timer ??= env.after(alignedDelayMs(env.clock, CHECK_MS), () => this.#check());
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #check(): void {
    this.#timer = undefined;
    const relays = this.#options.relays();
    const before = this.#quietChecks;
    this.#quietChecks = new Map();
    if (relays.length < 2) return;
    const { heard, carrying } = this.#readLinks();
    const answers = ({ link }: ConnectedRelay): boolean =>
      heard.has(link.remoteId) || this.#heardBefore.has(link.remoteId);
    for (const relay of relays) {
      const id = relay.link.remoteId;
      if (!carrying.has(id)) continue;
      const checks = heard.has(id) ? 0 : ((before.get(id) ?? 0) % CHECKS.silent) + 1;
      this.#quietChecks.set(id, checks);
      if (checks === CHECKS.probe) relay.probe();
      if (checks === CHECKS.probeOthers) for (const other of relays) if (other !== relay) other.probe();
      if (checks < CHECKS.silent || !relays.some(answers)) continue;
      this.#silentAtBytes.set(relay.link, relay.link.receivedBytes);
      this.#options.onSilent(id);
    }
    this.#heardBefore = heard;
    if (this.#quietChecks.size > 0) this.watch();
  }

  /**
   * Returns the peers that have sent or forwarded a byte since the last check, and the relays that carry a movable
   * link.
   */
  #readLinks(): { heard: ReadonlySet<PeerId>; carrying: ReadonlySet<PeerId> } {
    const [heard, carrying] = [new Set<PeerId>(), new Set<PeerId>()];
    for (const link of this.#options.links) {
      if (this.#receivedBytes.get(link) !== link.receivedBytes) heard.add(link.relay ?? link.remoteId);
      this.#receivedBytes.set(link, link.receivedBytes);
      if (link.relay !== undefined && link.isOpen && this.#options.isMovable(link)) carrying.add(link.relay);
    }
    return { heard, carrying };
  }
}
