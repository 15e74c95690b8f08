import type { Env } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { ConnectedRelay } from "../endpoint-types.ts";
import type { Carrier } from "../multiplexer/carrier.ts";
import { SilenceDetector } from "../silence-detector.ts";

/**
 * The checks without an answer after which the peer is pinged, the relays are probed, and the path counts as
 * unresponsive.
 */
const CHECKS = { ping: 1, probeRelays: 2, unresponsive: 3 } as const;
/** No carrier accepts a stream of this protocol, so the peer aborts it immediately. */
const PING_PROTOCOL = "mosaik/ping/1";

interface MonitoredPath {
  sentBytes: number;
  /** One side may have a new address, and nothing has arrived since. */
  isDoubted: boolean;
}

/**
 * Ends the punched carriers that a changed address has broken, long before their keep-alive would.
 *
 * The peer's NAT silently drops the packets from a new address, whereas a relay resets the connection. So a carrier
 * that gets no answer makes this node probe its relays. If one then sees a new address, both ends doubt the path.
 *
 * Silence proves nothing, so only a doubted carrier is closed: its links would have ended with a circuit too.
 */
export class PathMonitor {
  /** Counts the checks since this side sent something that nothing has followed. */
  readonly #detector: SilenceDetector<Carrier>;
  readonly #relays: () => readonly ConnectedRelay[];
  readonly #paths = new Map<Carrier, MonitoredPath>();

  constructor(env: Env, relays: () => readonly ConnectedRelay[]) {
    this.#detector = new SilenceDetector(env, () => this.#check());
    this.#relays = relays;
  }

  get peers(): ReadonlySet<PeerId> {
    return new Set([...this.#paths.keys()].map(({ remoteId }) => remoteId));
  }

  add(carrier: Carrier): void {
    const { link } = carrier;
    this.#paths.set(carrier, { sentBytes: link.sentBytes, isDoubted: false });
    // Earlier bytes answer nothing that is sent from now on.
    this.#detector.pollLink(link);
    void link.closed.then(() => {
      this.#paths.delete(carrier);
      this.#detector.reset(carrier);
      if (this.#paths.size === 0) this.#detector.cancelCheck();
    });
    this.#detector.scheduleCheck();
  }

  doubt(peer: PeerId): void {
    for (const [carrier, path] of this.#paths) {
      if (carrier.remoteId !== peer) continue;
      if (this.#detector.pollLink(carrier.link)) this.#detector.reset(carrier);
      path.isDoubted = true;
      if (this.#detector.quietChecksOf(carrier) >= CHECKS.unresponsive) carrier.link.destroy();
    }
  }

  #check(): void {
    const quiet = [...this.#paths].filter(([carrier, path]) => this.#pollPath(carrier, path));
    this.#detector.countCheck(quiet.map(([carrier]) => carrier));
    let mustProbe = false;
    for (const [carrier, { isDoubted }] of quiet) {
      const checks = this.#detector.quietChecksOf(carrier);
      if (checks === CHECKS.ping && carrier.hasRoom) carrier.open(PING_PROTOCOL);
      mustProbe ||= checks === CHECKS.probeRelays;
      if (checks < CHECKS.unresponsive) continue;
      if (isDoubted) carrier.link.destroy();
      else carrier.suspect();
    }
    if (mustProbe) for (const relay of this.#relays()) relay.probe();
    this.#detector.scheduleCheck();
  }

  /** @returns true if an answer is due, and nothing has arrived since the last check */
  #pollPath(carrier: Carrier, path: MonitoredPath): boolean {
    const { link } = carrier;
    const hasSent = link.sentBytes > path.sentBytes;
    path.sentBytes = link.sentBytes;
    if (!this.#detector.pollLink(link)) return hasSent || path.isDoubted || this.#detector.quietChecksOf(carrier) > 0;
    path.isDoubted = false;
    return false;
  }
}
