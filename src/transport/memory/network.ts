import { type Env, mosaikError } from "../../env/index.ts";
import type { Identity } from "../../identity/index.ts";
import type { TransportLimits } from "../connection-limits.ts";
import type { Address, Protocol, Transport } from "../types.ts";
import { MemoryConnection, type MemoryEndOwner } from "./connection.ts";
import type { ProbeAnswer } from "./host-liveness-probe.ts";
import type { NetworkConditions } from "./network-conditions.ts";
import { Pipe, type PipeSignal } from "./pipe.ts";
import { MemoryTransport } from "./transport.ts";

export interface MemoryTransportOptions {
  /** The environment of the node. Each arrival is an event in it. */
  readonly env: Env;
  readonly identity: Identity;
  /** The address of the node. Any text that no other listener has. It must be `host:port` if the node announces it. */
  readonly address: Address;
  /** Replaces `LIMITS` in tests. */
  readonly limits?: Partial<TransportLimits>;
}

/** A connection: its two ends, and one pipe for each direction. */
interface Pair {
  readonly ends: readonly [MemoryConnection, MemoryConnection];
  readonly pipes: readonly [Pipe, Pipe];
}

/**
 * The simulator's network, in memory.
 *
 * Transports of one instance reach each other, and instances are independent. Each arrival is an event of the node that
 * receives it (`env.after`). So a run is as deterministic as the environments and the `NetworkConditions`. All
 * iteration is in order of creation.
 *
 * Its methods inject resets, half-open connections, crashes, power loss and address changes. `NetworkConditions` adds
 * delays, partitions, NAT, DNS and load balancers.
 */
export class MemoryNetwork implements MemoryEndOwner {
  readonly #conditions: NetworkConditions;
  readonly #transports = new Set<MemoryTransport>();
  readonly #listeners = new Map<Address, MemoryTransport>();
  readonly #pairs = new Set<Pair>();
  /** Addresses that do not answer, because a node crashed there silently or moved away. */
  readonly #silent = new Set<Address>();
  /** The new address of each host that moved, keyed by its previous address. */
  readonly #moved = new Map<Address, Address>();

  constructor({ conditions = {} }: { readonly conditions?: NetworkConditions } = {}) {
    this.#conditions = conditions;
  }

  /** Number of connections with at least one end that is open or in its handshake. */
  get connectionCount(): number {
    return this.#pairs.size;
  }

  transport(options: MemoryTransportOptions): Transport {
    const transport = new MemoryTransport(this, options);
    this.#transports.add(transport);
    return transport;
  }

  // ── Faults ──

  /** Must be called after a partition heals. Bytes that `isBlocked` held back travel again, with a new delay. */
  wake(): void {
    for (const { pipes } of this.#pairs) for (const pipe of pipes) pipe.wake();
  }

  /**
   * Breaks all connections between two addresses, and notifies both ends.
   *
   * @returns the number of connections
   */
  reset(a: Address, b: Address): number {
    const pairs = this.#connectionsBetween(a, b);
    for (const { ends } of pairs) for (const end of ends) end.breakDown(new Error("the connection was reset"));
    return pairs.length;
  }

  /**
   * Makes all connections between two addresses half-open: they stay open and never carry anything again. New
   * connections are not affected.
   *
   * @returns the number of connections
   */
  halfOpen(a: Address, b: Address): number {
    const pairs = this.#connectionsBetween(a, b);
    for (const { pipes } of pairs) for (const pipe of pipes) pipe.becomeBlackHole();
    return pairs.length;
  }

  /** Discards everything that is sent to this address, until a transport listens there. */
  silence(address: Address): void {
    this.#silent.add(address);
  }

  /**
   * Changes a host's address. Its connections stop carrying data, and neither end is notified. Its transport detects
   * the new address at the next `refresh`.
   */
  move(from: Address, to: Address): void {
    for (const { pipes } of this.#pairs) {
      if (pipes[0].from === from || pipes[0].to === from) for (const pipe of pipes) pipe.becomeBlackHole();
    }
    this.#silent.add(from);
    this.#moved.set(from, to);
    const listener = this.#listeners.get(from);
    for (const transport of this.#transports) if (transport.address === from) transport.address = to;
    if (listener === undefined) return;
    this.#listeners.delete(from);
    this.listen(listener);
  }

  /**
   * Crashes a node. None of its handlers is called again, and another transport may use the address.
   *
   * Its peers receive a reset, as when a process is killed. If `silent`, they receive nothing, as when the power fails.
   * They then notice the crash by their own keep-alive, or when they send something after the address listens again.
   * Bytes that had left the node still arrive in both cases.
   */
  crash(address: Address, { silent = false }: { readonly silent?: boolean } = {}): void {
    if (silent) this.#silent.add(address);
    for (const transport of [...this.#transports]) {
      if (transport.address !== address) continue;
      this.forget(transport);
      transport.die();
    }
    for (const { ends } of [...this.#pairs]) {
      for (const end of ends) if (end.env !== undefined && this.#currentAddress(end) === address) end.die(this, silent);
    }
  }

  // ── For its transports ──

  /**
   * @internal
   * @throws `address-in-use`
   */
  listen(transport: MemoryTransport): void {
    const { address } = transport;
    if (this.#listeners.has(address)) {
      throw mosaikError("address-in-use", `another transport is already listening on ${address}`, {
        details: { address },
      });
    }
    this.#listeners.set(address, transport);
    this.#moved.delete(address);
    if (!this.#silent.delete(address)) return;
    for (const { pipes } of this.#pairs) for (const pipe of pipes) if (pipe.to === address) pipe.wake();
  }

  /** @internal */
  forget(transport: MemoryTransport): void {
    this.#transports.delete(transport);
    if (this.#listeners.get(transport.address) === transport) this.#listeners.delete(transport.address);
  }

  /** @internal Calls `NetworkConditions.hostsOf`. */
  hostsOf(host: string, asker: Address): readonly string[] | "silent" {
    return this.#conditions.hostsOf?.(host, asker) ?? [host];
  }

  /** @internal What a packet of a probe finds at an address. */
  answerOf(from: Address, address: Address): ProbeAnswer {
    const conditions = this.#conditions;
    const to = conditions.leadsTo?.(from, address, "probe") ?? address;
    const isLost =
      conditions.dropsDial?.(from, to) || conditions.isBlocked?.(from, to) || conditions.isBlocked?.(to, from);
    return isLost || this.#silent.has(to) ? "none" : (this.#listeners.get(to)?.env ?? "refused");
  }

  /**
   * @internal Opens a connection. The dialer then sends a hello or a token.
   * @returns the dialler's end, which belongs to its transport
   */
  connect(dialler: MemoryTransport, address: Address, protocol: Protocol): MemoryConnection {
    const to = this.#conditions.leadsTo?.(dialler.address, address, protocol) ?? address;
    const { ends, pipes } = this.#openPair(dialler, address, to);
    if (this.#conditions.dropsDial?.(dialler.address, to)) pipes[0].becomeBlackHole();
    return ends[0];
  }

  /**
   * @internal Opens a connection that both transports dial at the same time, which passes their NATs.
   * @returns the first one's end
   */
  punch(one: MemoryTransport, other: MemoryTransport): MemoryConnection {
    const [near, far] = this.#openPair(one, other.address, other.address).ends;
    far.adopt(other, other.env);
    return near;
  }

  /** @param to - the listener to which `address` leads */
  #openPair(dialler: MemoryTransport, address: Address, to: Address): Pair {
    const onOver = (): void => this.#onConnectionEnded(pair);
    const common = { owner: this, onOver };
    const near = new MemoryConnection({
      ...common,
      localAddress: dialler.address,
      remoteAddress: address,
      areBytesLent: true,
    });
    const far = new MemoryConnection({
      ...common,
      localAddress: to,
      remoteAddress: dialler.address,
      areBytesLent: false,
    });
    const there = new Pipe(dialler.address, to, this.#conditions, near, far);
    const back = new Pipe(to, dialler.address, this.#conditions, far, near);
    near.connect(far, back, there);
    far.connect(near, there, back);
    const pair: Pair = { ends: [near, far], pipes: [there, back] };
    this.#pairs.add(pair);
    near.adopt(dialler, dialler.env);
    return pair;
  }

  // ── Owner of ends at addresses with no listener ──

  arrivalEnv(end: MemoryConnection): Env | undefined {
    const listener = this.#listeners.get(end.localAddress);
    if (listener !== undefined) return listener.env;
    return this.#silent.has(end.localAddress) ? undefined : end.peer.env;
  }

  onHandshake(end: MemoryConnection, signal: PipeSignal): void {
    if (signal.type !== "hello" && signal.type !== "token") return;
    const listener = this.#listeners.get(end.localAddress);
    if (listener === undefined) {
      const problem = "connection refused";
      end.send({ type: "verdict", verdict: { ok: false, failure: "unreachable", problem, code: "ECONNREFUSED" } });
      return;
    }
    end.adopt(listener, listener.env);
    listener.onHandshake(end, signal);
  }

  onHandshakeEnd(): void {}

  onGone(): void {}

  #onConnectionEnded(pair: Pair): void {
    if (!pair.ends.every((end) => end.isOver || end.env === undefined)) return;
    for (const pipe of pair.pipes) pipe.becomeBlackHole();
    this.#pairs.delete(pair);
  }

  #currentAddress({ localAddress }: MemoryConnection): Address {
    let present = localAddress;
    for (let next = this.#moved.get(present); next !== undefined; next = this.#moved.get(next)) present = next;
    return present;
  }

  #connectionsBetween(a: Address, b: Address): Pair[] {
    return [...this.#pairs].filter(({ pipes: [there] }) => {
      return (there.from === a && there.to === b) || (there.from === b && there.to === a);
    });
  }
}
