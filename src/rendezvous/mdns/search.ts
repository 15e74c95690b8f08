import { isIP } from "node:net";
import type { FoundAddress, Rendezvous } from "../../discovery/index.ts";
import { LIMITS, orAborted, Scope, type Timer, tryWithin } from "../../env/index.ts";
import {
  type Address,
  formatAddress,
  type HostInterface,
  isInSubnet,
  isLoopback,
  parseAddress,
} from "../../transport/index.ts";
import type { SearchOptions } from "../types.ts";
import { InterfaceSearch, MANY_NODES } from "./interface-search.ts";
import { type Instance, ServiceRecords, TTL_SECONDS } from "./records.ts";

/**
 * In a large network a new node is reported after 1 to 2 s. Gossip has usually introduced it by then, so not all nodes
 * dial it.
 */
const REPORT_DELAY_MS = 1_000;
const RESOLVE_TIMEOUT_MS = 5_000;
const CLOSE_WAIT_MS = 500;

interface Heard extends Instance {
  heardMs: number;
}

/**
 * Likely LANs come first. Docker takes the addresses of its bridges from 172.17 to 172.31, whatever their names are.
 */
function rankOf({ address, isVirtual }: HostInterface): number {
  if (address === "127.0.0.1") return 0;
  return isVirtual === true ? 2 : Number(isInSubnet(address, { address: "172.16.0.0", prefixBits: 12 }));
}

/** The search under one key, on all interfaces. */
export class MdnsSearch implements Rendezvous {
  readonly #options: SearchOptions;
  readonly #scope: Scope;
  readonly #service: ServiceRecords;
  /** By address, prefix and port. */
  readonly #searches = new Map<string, InterfaceSearch>();
  readonly #closing = new Set<Promise<void>>();
  /** By id and address. Only expiry removes an entry, so no packet can displace one. */
  readonly #heard = new Map<string, Heard>();
  #interfaces: readonly HostInterface[] = [];
  /** The addresses of the host name in `listen`, if it has one. */
  #resolved: readonly Address[] = [];
  #isResolving = false;
  #hasWarned = false;
  #reporting: Timer | undefined;
  found: readonly FoundAddress[] = [];
  isSettled = false;
  problem: string | undefined;

  constructor(options: SearchOptions) {
    this.#options = options;
    this.#scope = new Scope(options.env, options.onBug);
    this.#service = new ServiceRecords(options.key);
    this.refresh();
  }

  look(): void {
    for (const search of this.#searches.values()) search.look();
  }

  refresh(): void {
    if (this.#scope.isClosed) return;
    const expiredMs = this.#options.env.clock.monotonicMs() - TTL_SECONDS * 1_000;
    const count = this.#heard.size;
    for (const [key, { heardMs }] of this.#heard) if (heardMs <= expiredMs) this.#heard.delete(key);
    const hasChanged = this.#refreshInterfaces();
    if (this.#searches.size === 0) this.#resolveListenHost();
    const isStuck = this.#searches.size === 0 || (this.problem ?? this.#whyNoLan()) !== undefined;
    if (hasChanged || this.#heard.size < count || isStuck) this.#scope.after(0, () => this.#publishResults());
  }

  async close(): Promise<void> {
    for (const key of this.#searches.keys()) this.#closeInterfaceSearch(key);
    const closed = Promise.all([this.#scope.close(), ...this.#closing]);
    await tryWithin(this.#options.env, { timeoutMs: CLOSE_WAIT_MS }, (signal) => orAborted(closed, signal));
  }

  /**
   * A node uses the interfaces on which it listens, and a reader uses all.
   *
   * @returns whether they have changed
   */
  #refreshInterfaces(): boolean {
    const announcement = this.#options.announcement();
    const listening = [...(announcement?.localAddresses ?? []), ...this.#resolved].map(parseAddress);
    const before = [...this.#searches.keys()];
    const wanted = new Set<string>();
    this.#interfaces = this.#options.datagrams.interfaces();
    for (const via of [...this.#interfaces].sort((a, b) => rankOf(a) - rankOf(b))) {
      const address = listening.find((one) => one?.host === via.address);
      const own = announcement && address && { id: announcement.id, ...address };
      if (announcement !== undefined && own === undefined) continue;
      if (wanted.size >= LIMITS.mdnsInterfacesMax) {
        this.#warnTooManyInterfaces(via);
        break;
      }
      const key = `${via.address}/${via.prefixBits}:${own?.port}`;
      wanted.add(key);
      const search = this.#searches.get(key) ?? this.#newSearch(via, own);
      this.#searches.set(key, search);
      search.open();
    }
    for (const key of before) if (!wanted.has(key)) this.#closeInterfaceSearch(key);
    return before.length !== wanted.size || before.some((key) => !wanted.has(key));
  }

  #warnTooManyInterfaces({ address }: HostInterface): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    this.#options.logger.warn(
      { firstUnused: address, limit: LIMITS.mdnsInterfacesMax },
      "this host has more addresses than mdns can use: if nodes do not find each other, set `listen` to the LAN address",
    );
  }

  #newSearch(via: HostInterface, own: Instance | undefined): InterfaceSearch {
    return new InterfaceSearch({
      ...this.#options,
      via,
      own,
      service: this.#service,
      foundCount: () => this.#heard.size,
      isInAnySubnet: (host) => this.#interfaces.some((one) => isInSubnet(host, one)),
      isOwnAddress: (host) => this.#interfaces.some(({ address }) => address === host),
      onInstance: (instance) => this.#onInstance(instance),
      onChange: () => this.#publishResults(),
    });
  }

  #closeInterfaceSearch(key: string): void {
    const closing = this.#searches.get(key)?.close();
    this.#searches.delete(key);
    if (closing === undefined) return;
    this.#closing.add(closing);
    void closing.then(() => this.#closing.delete(closing));
  }

  #resolveListenHost(): void {
    const { announcement, resolve } = this.#options;
    const named = announcement()?.localAddresses.find((address) => isIP(parseAddress(address)?.host ?? "") === 0);
    if (named === undefined || this.#isResolving) return;
    this.#isResolving = true;
    this.#scope.spawn(async (signal) => {
      this.#resolved = await resolve(named, { signal, timeoutMs: RESOLVE_TIMEOUT_MS }).catch(() => []);
      this.#isResolving = false;
      if (this.#scope.isClosed) return;
      this.#refreshInterfaces();
      this.#publishResults();
    });
  }

  #onInstance(instance: Instance): void {
    const { env } = this.#options;
    const key = `${instance.id}@${formatAddress(instance.host, instance.port)}`;
    const known = this.#heard.get(key);
    if (known !== undefined) known.heardMs = env.clock.monotonicMs();
    if (known !== undefined || this.#heard.size >= LIMITS.mdnsAddressesMax || this.#isLocalDuplicate(instance)) return;
    this.#heard.set(key, { ...instance, heardMs: env.clock.monotonicMs() });
    if (this.found.length < MANY_NODES) return this.#publishResults();
    this.#reporting ??= this.#scope.after(REPORT_DELAY_MS + env.random.below(REPORT_DELAY_MS), () =>
      this.#publishResults(),
    );
  }

  /** A node on this host responds on every interface, and one of its addresses is enough. */
  #isLocalDuplicate({ id, host, port }: Instance): boolean {
    const isLocal = (one: string): boolean => this.#interfaces.some(({ address }) => address === one);
    return (
      isLocal(host) && [...this.#heard.values()].some((one) => one.id === id && one.port === port && isLocal(one.host))
    );
  }

  /** Updates the public fields together, so that the search never counts as settled while it withholds a node. */
  #publishResults(): void {
    this.#reporting?.cancel();
    this.#reporting = undefined;
    const all = [...this.#searches.values()];
    const needed = all.every(({ isIgnored }) => isIgnored) ? all : all.filter(({ isIgnored }) => !isIgnored);
    this.found = [...this.#heard.values()].map(({ id, host, port }) => ({ id, address: formatAddress(host, port) }));
    this.isSettled = needed.length > 0 && needed.every(({ isSettled }) => isSettled);
    const failure = needed.find((search) => search.failure !== undefined)?.failure ?? this.#whyNoLan();
    if (all.length > 0) this.problem = failure && `${failure}, or put addresses in \`bootstrap\``;
    else if (!this.#isResolving || this.problem !== undefined) this.problem = this.#whyNoInterface();
    this.#options.onChange();
  }

  /** The search works on this host, but not on its LAN. A host without any network has no problem. */
  #whyNoLan(): string | undefined {
    const { announcement, datagrams } = this.#options;
    // A reader stops at the first problem, and must find the nodes on this host first.
    if (announcement() === undefined && (!this.isSettled || this.found.length > 0)) return undefined;
    const isLan = ({ address, isVirtual }: HostInterface): boolean => isVirtual !== true && !isLoopback(address);
    const used = [...this.#searches.values()].map(({ via }) => via);
    // Without loopback, `listen` has chosen one interface.
    if (used.some(isLan) || !used.some(({ address }) => isLoopback(address))) return undefined;
    const lan = this.#interfaces.filter(isLan);
    // The node has chosen loopback over a working LAN, so idle adapters, which macOS and Windows often have, are not
    // the cause.
    if (lan.some(({ address }) => !address.startsWith("169.254."))) return undefined;
    const linkLocal = lan[0]?.address;
    if (linkLocal !== undefined)
      return `its only IPv4 address on the LAN is link-local: check DHCP, set \`listen\` to \`${linkLocal}:0\``;
    const [name] = datagrams.ipv6Interfaces?.() ?? [];
    return name && `the interface ${name} has only IPv6 addresses, and mdns needs IPv4: add an IPv4 address`;
  }

  #whyNoInterface(): string {
    const error = this.#options.datagrams.listingError?.();
    if (error !== undefined)
      return `it cannot list the network interfaces (${error}): under systemd, add AF_NETLINK to RestrictAddressFamilies, or put addresses in \`bootstrap\``;
    const listening = this.#options.announcement()?.localAddresses ?? [];
    return listening.length === 0
      ? "this host has no IPv4 interface: connect it to a network, or put addresses in `bootstrap`"
      : `it listens on no IPv4 interface (${listening.slice(0, 3).join(", ")}): omit \`listen\`, or use \`0.0.0.0:0\``;
  }
}
