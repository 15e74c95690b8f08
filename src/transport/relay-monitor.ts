import type { Env } from "../env/index.ts";
import type { PeerId } from "../identity/index.ts";
import type { Link } from "../wire/index.ts";
import type { ConnectedRelay } from "./endpoint-types.ts";
import { SilenceDetector } from "./silence-detector.ts";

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
 *
 * Silence proves nothing, so it closes no link.
 */
export class RelayMonitor {
  readonly #options: RelayMonitorOptions;
  readonly #detector: SilenceDetector<PeerId>;
  /** The relays that the previous check heard. */
  #heardBefore: ReadonlySet<PeerId> = new Set();
  /** The `receivedBytes` of the link to a relay when it was found silent. */
  readonly #silentAtBytes = new WeakMap<Link, number>();
  #isClosed = false;

  constructor(options: RelayMonitorOptions) {
    this.#options = options;
    this.#detector = new SilenceDetector(options.env, () => this.#check());
  }

  /** True until the relay responds again, or its link closes. */
  has(relay: PeerId): boolean {
    return this.#options
      .relays()
      .some(({ link }) => link.remoteId === relay && this.#silentAtBytes.get(link) === link.receivedBytes);
  }

  /** Called with each new link in a network with relays, because it may be relayed, or lead to a second relay. */
  watch(): void {
    if (!this.#isClosed) this.#detector.scheduleCheck();
  }

  close(): void {
    this.#isClosed = true;
    this.#detector.cancelCheck();
  }

  #check(): void {
    const relays = this.#options.relays();
    if (relays.length < 2) return this.#detector.countCheck([]);
    const { heard, carrying } = this.#readLinks();
    const answers = ({ link }: ConnectedRelay): boolean =>
      heard.has(link.remoteId) || this.#heardBefore.has(link.remoteId);
    const inUse = relays.filter(({ link }) => carrying.has(link.remoteId));
    const quiet = inUse.filter(({ link }) => !heard.has(link.remoteId));
    this.#detector.countCheck(quiet.map(({ link }) => link.remoteId));
    for (const relay of quiet) {
      const id = relay.link.remoteId;
      const checks = this.#detector.quietChecksOf(id) % CHECKS.silent || CHECKS.silent;
      if (checks === CHECKS.probe) relay.probe();
      if (checks === CHECKS.probeOthers) for (const other of relays) if (other !== relay) other.probe();
      if (checks < CHECKS.silent || !relays.some(answers)) continue;
      this.#silentAtBytes.set(relay.link, relay.link.receivedBytes);
      this.#options.onSilent(id);
    }
    this.#heardBefore = heard;
    if (inUse.length > 0) this.watch();
  }

  /**
   * Returns the peers that have sent or forwarded a byte since the last check, and the relays that carry a movable
   * link.
   */
  #readLinks(): { heard: ReadonlySet<PeerId>; carrying: ReadonlySet<PeerId> } {
    const [heard, carrying] = [new Set<PeerId>(), new Set<PeerId>()];
    for (const link of this.#options.links) {
      if (this.#detector.pollLink(link)) heard.add(link.relay ?? link.remoteId);
      if (link.relay !== undefined && link.isOpen && this.#options.isMovable(link)) carrying.add(link.relay);
    }
    return { heard, carrying };
  }
}
