import { assert, type Env, mosaikError, type Timer, whenAborted } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { formatAddress, parseAddress } from "../address.ts";
import { Admission, type Slot, type TransportLimits, transportLimits } from "../admission.ts";
import { dialInOrder, withDeadline } from "../dialing.ts";
import {
  type Address,
  type Connection,
  DialError,
  newTransportCounters,
  type PeerAddress,
  type Protocol,
  type Transport,
} from "../types.ts";
import type { MemoryConnection, MemoryEndOwner } from "./connection.ts";
import type { MemoryNetwork, MemoryTransportOptions } from "./network.ts";
import type { HandshakeVerdict, PipeSignal } from "./pipe.ts";

/** Time after which a resolver without an answer asks again, as in glibc. */
const RESOLVER_RETRY_MS = 5_000;

/** A dial that waits for the acceptor's answer. */
interface Dialling {
  readonly expectedId: PeerId | undefined;
  resolve(connection: Connection): void;
  reject(cause: DialError): void;
}

/** What the transport keeps for each accepted end until it closes. */
interface Accepted {
  readonly slot: Slot;
  readonly deadline: Timer;
  readonly peerId: PeerId;
}

interface Listening {
  readonly protocols: readonly Protocol[];
  readonly onConnection: (connection: Connection) => void;
}

/**
 * The transport of one node in a `MemoryNetwork`.
 *
 * The handshake has the same steps as TLS: the dialler's hello, the acceptor's verdict, and the dialler's `open`.
 * `dial` resolves with the verdict, and the acceptor hands the connection over at `open`. So `dial` resolves before the
 * acceptor has the connection, as with TLS.
 *
 * @internal made by `MemoryNetwork.transport`
 */
export class MemoryTransport implements Transport, MemoryEndOwner {
  readonly counters = newTransportCounters();
  readonly env: Env;
  /** The current address. `MemoryNetwork.move` changes it. */
  address: Address;
  readonly peerId: PeerId;
  readonly #network: MemoryNetwork;
  /** The address at the last `refresh`. */
  #knownAddress: Address;
  readonly #limits: TransportLimits;
  readonly #admission: Admission;
  readonly #ends = new Set<MemoryConnection>();
  readonly #dialling = new Map<MemoryConnection, Dialling>();
  readonly #accepted = new Map<MemoryConnection, Accepted>();
  #listening: Listening | undefined;
  #isClosed = false;
  #onceEmpty: (() => void) | undefined;
  #closing: Promise<void> | undefined;

  constructor(network: MemoryNetwork, { env, identity, address, limits }: MemoryTransportOptions) {
    this.#network = network;
    this.env = env;
    this.address = address;
    this.#knownAddress = address;
    this.peerId = identity.peerId;
    this.#limits = transportLimits(limits);
    this.#admission = new Admission(this.#limits);
  }

  get localAddresses(): readonly Address[] {
    return this.#listening === undefined || this.#isClosed ? [] : [this.#knownAddress];
  }

  async listen(protocols: readonly Protocol[], onConnection: (connection: Connection) => void): Promise<void> {
    if (this.#isClosed) throw mosaikError("closed", "the transport is closed");
    assert(this.#listening === undefined, "listen must be called only once");
    this.#network.listen(this);
    this.#listening = { protocols, onConnection };
  }

  refresh(): void {
    if (this.#knownAddress === this.address) return;
    this.#knownAddress = this.address;
    for (const end of [...this.#ends]) {
      if (end.localAddress !== this.address)
        end.breakDown(new Error(`this host no longer has the address ${end.localAddress}`));
    }
  }

  resolve(address: Address, signal: AbortSignal): Promise<readonly Address[]> {
    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const parsed = parseAddress(address);
      const ask = (): void => {
        const hosts = parsed === undefined ? [] : this.#network.hostsOf(parsed.host, this.address);
        if (hosts === "silent") {
          const retry = this.env.after(RESOLVER_RETRY_MS, () => {
            forget();
            ask();
          });
          const forget = whenAborted(signal, (reason) => {
            retry.cancel();
            reject(reason);
          });
        } else if (parsed === undefined || hosts.length === 0)
          reject(new DialError("unreachable", `${address} does not resolve`));
        else resolve(hosts.map((host) => formatAddress(host, parsed.port)));
      };
      ask();
    });
  }

  async dial(peer: PeerAddress, protocol: Protocol, { signal }: { readonly signal: AbortSignal }): Promise<Connection> {
    try {
      const connection = await dialInOrder(peer, this.peerId, signal, (address) =>
        this.#dialAddress(peer.id, address, protocol, signal),
      );
      this.counters.dialled++;
      return connection;
    } catch (cause) {
      this.counters.dialsFailed++;
      throw cause;
    }
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  /** Called when the node crashes. No handler is called any more. */
  die(): void {
    this.#isClosed = true;
    this.#ends.clear();
    this.#dialling.clear();
    this.#accepted.clear();
  }

  async #close(): Promise<void> {
    this.#isClosed = true;
    this.#network.forget(this);
    const closed = transportClosed();
    for (const [end, dialling] of [...this.#dialling]) {
      end.destroy();
      dialling.reject(closed);
    }
    for (const end of [...this.#ends]) end.destroy();
    if (this.#ends.size === 0) return;
    await new Promise<void>((resolve) => {
      this.#onceEmpty = resolve;
    });
  }

  #dialAddress(
    expectedId: PeerId | undefined,
    address: Address,
    protocol: Protocol,
    signal: AbortSignal,
  ): Promise<Connection> {
    if (this.#isClosed) return Promise.reject(transportClosed());
    const timeoutMs = this.#limits.handshakeTimeoutMs;
    const onTimeout = (): DialError => new DialError("unreachable", `${address}: connection timed out`);
    return withDeadline<Connection>({ env: this.env, signal, timeoutMs, onTimeout }, (resolve, reject) => {
      const end = this.#network.connect(this, address, protocol);
      this.#ends.add(end);
      this.#dialling.set(end, { expectedId, resolve, reject });
      return () => end.destroy();
    });
  }

  // ── For the ends ──

  arrivalEnv(): Env {
    return this.env;
  }

  onHandshake(end: MemoryConnection, signal: PipeSignal): void {
    if (signal.type === "hello") this.#onHello(end, signal.peerId);
    else if (signal.type === "verdict") this.#onVerdict(end, signal.verdict);
    else if (signal.type === "open") this.#onOpen(end);
    else if (signal.type === "reset") this.#onBroken(end);
  }

  onHandshakeEnd(end: MemoryConnection): void {
    this.#accepted.get(end)?.slot.endHandshake();
  }

  onGone(end: MemoryConnection): void {
    this.#ends.delete(end);
    this.#dialling.delete(end);
    const accepted = this.#accepted.get(end);
    accepted?.deadline.cancel();
    accepted?.slot.release();
    this.#accepted.delete(end);
    if (this.#ends.size === 0) this.#onceEmpty?.();
  }

  #onHello(end: MemoryConnection, peerId: PeerId): void {
    this.#ends.add(end);
    const slot = this.#admission.enter(parseAddress(end.remoteAddress)?.host ?? end.remoteAddress);
    if (slot === undefined) {
      this.counters.overLimit++;
      end.destroy();
      return;
    }
    const deadline = this.env.after(this.#limits.handshakeTimeoutMs, () => {
      this.counters.handshakesTimedOut++;
      this.#refuse(end);
    });
    this.#accepted.set(end, { slot, deadline, peerId });
    const verdict = this.#judge(end, peerId);
    end.send({ type: "verdict", verdict });
    if (!verdict.ok) this.#refuse(end);
  }

  #judge(end: MemoryConnection, peerId: PeerId): HandshakeVerdict {
    if (!this.#listening?.protocols.includes(end.protocol)) {
      return { ok: false, failure: "alpn-refused", problem: `does not support ${end.protocol}` };
    }
    if (peerId === this.peerId) return { ok: false, failure: "self", problem: "this node dialed itself" };
    return { ok: true, peerId: this.peerId };
  }

  #refuse(end: MemoryConnection): void {
    this.counters.handshakesFailed++;
    end.destroy();
  }

  #onVerdict(end: MemoryConnection, verdict: HandshakeVerdict): void {
    const dialling = this.#dialling.get(end);
    if (dialling === undefined) return;
    this.#dialling.delete(end);
    const refused = this.#problemWith(verdict, end.remoteAddress, dialling.expectedId);
    if (refused !== undefined || !verdict.ok) {
      end.destroy();
      dialling.reject(refused ?? transportClosed());
      return;
    }
    end.becomeOpen(verdict.peerId);
    end.send({ type: "open" });
    dialling.resolve(end);
  }

  #problemWith(verdict: HandshakeVerdict, address: Address, expectedId: PeerId | undefined): DialError | undefined {
    if (!verdict.ok) return new DialError(verdict.failure, `${address}: ${verdict.problem}`);
    if (expectedId === undefined || verdict.peerId === expectedId) return undefined;
    return new DialError("wrong-peer", `${address} belongs to a different peer`);
  }

  #onOpen(end: MemoryConnection): void {
    const accepted = this.#accepted.get(end);
    if (accepted === undefined || this.#listening === undefined) return;
    accepted.deadline.cancel();
    end.becomeOpen(accepted.peerId);
    this.counters.accepted++;
    this.#listening.onConnection(end);
  }

  #onBroken(end: MemoryConnection): void {
    const dialling = this.#dialling.get(end);
    this.#dialling.delete(end);
    end.destroy();
    if (dialling === undefined) this.counters.handshakesFailed++;
    else dialling.reject(new DialError("handshake-failed", `${end.remoteAddress}: connection closed`));
  }
}

function transportClosed(): DialError {
  return new DialError("unreachable", "the transport is closed");
}
