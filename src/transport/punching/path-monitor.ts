import { alignedDelayMs, type Env, type Timer } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { ConnectedRelay } from "../endpoint-types.ts";
import type { Carrier } from "../multiplexer/carrier.ts";

const CHECK_MS = 500;
/**
 * The checks without an answer after which the peer is pinged, the relays are probed, and the path counts as
 * unresponsive.
 */
const CHECKS = { ping: 1, probeRelays: 2, unresponsive: 3 } as const;
/** No carrier accepts a stream of this protocol, so the peer aborts it immediately. */
const PING_PROTOCOL = "mosaik/ping/1";

interface MonitoredPath {
  sentBytes: number;
  receivedBytes: number;
  /** The checks since this side sent something that nothing has followed. */
  quietChecks: number;
  /** One side may have a new address, and nothing has arrived since. */
  isDoubted: boolean;
}

/**
 * Ends the punched carriers that a changed address has broken, long before their keep-alive would.
 *
 * The peer's NAT silently drops the packets from a new address, whereas a relay resets the connection. So a carrier
 * that gets no answer makes this node probe its relays. If one then sees a new address, both ends doubt the path.
 *
 * Silence proves nothing, so only a doubted carrier is closed: its links would have ended with a circuit too. It counts
 * checks rather than time, so a process that was blocked does not blame its peer.
 */
export class PathMonitor {
  readonly #env: Env;
  readonly #relays: () => readonly ConnectedRelay[];
  readonly #paths = new Map<Carrier, MonitoredPath>();
  #timer: Timer | undefined;

  constructor(env: Env, relays: () => readonly ConnectedRelay[]) {
    this.#env = env;
    this.#relays = relays;
  }

  get peers(): ReadonlySet<PeerId> {
    return new Set([...this.#paths.keys()].map(({ remoteId }) => remoteId));
  }

  add(carrier: Carrier): void {
    const { sentBytes, receivedBytes, closed } = carrier.link;
    this.#paths.set(carrier, { sentBytes, receivedBytes, quietChecks: 0, isDoubted: false });
    void closed.then(() => {
      this.#paths.delete(carrier);
      if (this.#paths.size > 0) return;
      this.#timer?.cancel();
      this.#timer = undefined;
    });
    this.#scheduleCheck();
  }

  doubt(peer: PeerId): void {
    for (const [carrier, path] of this.#paths) {
      if (carrier.remoteId !== peer) continue;
      recordAnswer(carrier, path);
      path.isDoubted = true;
      if (path.quietChecks >= CHECKS.unresponsive) carrier.link.destroy();
    }
  }

  #scheduleCheck(): void {
    this.#timer ??= this.#env.after(alignedDelayMs(this.#env.clock, CHECK_MS), () => {
      this.#timer = undefined;
      const checks = [...this.#paths].map(([carrier, path]) => check(carrier, path));
      if (checks.includes(CHECKS.probeRelays)) for (const relay of this.#relays()) relay.probe();
      this.#scheduleCheck();
    });
  }
}

/** @returns the path's `quietChecks` */
function check(carrier: Carrier, path: MonitoredPath): number {
  const { link } = carrier;
  const awaitsAnswer = path.quietChecks > 0 || path.isDoubted || link.sentBytes > path.sentBytes;
  path.sentBytes = link.sentBytes;
  if (recordAnswer(carrier, path) || !awaitsAnswer) return 0;
  path.quietChecks++;
  if (path.quietChecks === CHECKS.ping && carrier.hasRoom) carrier.open(PING_PROTOCOL);
  if (path.quietChecks < CHECKS.unresponsive) return path.quietChecks;
  if (path.isDoubted) link.destroy();
  else carrier.suspect();
  return path.quietChecks;
}

/** @returns false if nothing has arrived since the last call */
function recordAnswer({ link: { receivedBytes } }: Carrier, path: MonitoredPath): boolean {
  if (receivedBytes === path.receivedBytes) return false;
  Object.assign(path, { receivedBytes, quietChecks: 0, isDoubted: false });
  return true;
}
