import { type Env, LIMITS, type Timer } from "../env/index.ts";
import type { PeerId } from "../identity/index.ts";
import type { Link } from "../wire/index.ts";
import { parseAddress } from "./address.ts";
import type { Address, HostProbe, Transport } from "./types.ts";

/** The silence by which a probe must have connected. It leaves time for two lost SYNs. */
const CONNECTED_BY_MS = LIMITS.keepAliveTimeoutMs + 2 * LIMITS.keepAliveIntervalMs;
/** A probe is closed once no link has asked about it for this long. */
const UNUSED_MS = 2 * LIMITS.keepAliveIntervalMs;

/**
 * Distinguishes a blocked process from a dead host or a dead connection, for links that outlast their keep-alive
 * timeout.
 *
 * The link's own socket cannot show this, because TCP retransmits unacknowledged pings for a quarter of an hour. So
 * this opens a `HostProbe`. All links to a peer share one, because each takes a slot in the blocked process's listen
 * backlog.
 *
 * - While the probe stays open, the kernel answers but the process is blocked, so the link stays open.
 * - If it closes, the peer is gone, or it runs and dropped the idle probe. Either way the link's connection is dead.
 * - If it does not connect and this node dialed the link, the host is gone.
 * - If it does not connect otherwise, or is impossible, as through a relay, a firewall may have dropped it. The link
 *   closes after `unprobedSilenceMs`.
 */
export class UnresponsiveHosts {
  readonly #env: Env;
  readonly #transport: Pick<Transport, "probe">;
  readonly #addressesOf: (peer: PeerId) => readonly Address[];
  readonly #probes = new Map<Address, { readonly probe: HostProbe; readonly unused: Timer }>();
  /** Remembered, because a blocked peer soon drops out of the catalog. */
  readonly #listenAddresses = new WeakMap<Link, Address | undefined>();

  constructor(env: Env, transport: Pick<Transport, "probe">, addressesOf: (peer: PeerId) => readonly Address[]) {
    this.#env = env;
    this.#transport = transport;
    this.#addressesOf = addressesOf;
  }

  /** Implements `LinkOptions.mayBeBlocked`. */
  mayBeBlocked(link: Link, silentMs: number): boolean {
    const address = this.#listenAddressOf(link);
    const state = address === undefined ? undefined : this.#getOrStartProbe(address).state;
    if (state === "open" || state === "closed") return state === "open";
    // No answer proves nothing about a peer that we did not dial directly, because it may be behind a NAT or firewall.
    if (state === undefined || !link.isInitiator) return silentMs < LIMITS.unprobedSilenceMs;
    return state === "connecting" && silentMs < CONNECTED_BY_MS;
  }

  close(): void {
    for (const address of [...this.#probes.keys()]) this.#closeProbe(address);
  }

  /** Where the peer listens on the host at the other end of the link. Undefined for a circuit, and behind a NAT. */
  #listenAddressOf(link: Link): Address | undefined {
    const host = parseAddress(link.remoteAddress)?.host;
    if (host === undefined) return undefined;
    if (link.isInitiator) return link.remoteAddress;
    const advertised = this.#addressesOf(link.remoteId).find((address) => parseAddress(address)?.host === host);
    this.#listenAddresses.set(link, advertised ?? this.#listenAddresses.get(link));
    return this.#listenAddresses.get(link);
  }

  #getOrStartProbe(address: Address): HostProbe {
    const known = this.#probes.get(address);
    known?.unused.cancel();
    const probe = known?.probe ?? this.#transport.probe(address);
    this.#probes.set(address, { probe, unused: this.#env.after(UNUSED_MS, () => this.#closeProbe(address)) });
    return probe;
  }

  #closeProbe(address: Address): void {
    const known = this.#probes.get(address);
    this.#probes.delete(address);
    known?.unused.cancel();
    known?.probe.close();
  }
}
