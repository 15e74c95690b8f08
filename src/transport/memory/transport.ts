import { assert, type Env, mosaikError, type Timer, whenAborted } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { formatAddress, parseAddress } from "../address.ts";
import { ConnectionLimits, type Slot, type TransportLimits, transportLimits } from "../connection-limits.ts";
import { dialInOrder, withDeadline } from "../dial-helpers.ts";
import { EXPORTER_SECRET_BYTES, KeyExporter } from "../key-exporter.ts";
import { RelaySplices, routeOf } from "../relay-splices.ts";
import {
  type Address,
  type Circuit,
  type Connection,
  DialError,
  type DialOptions,
  type HostProbe,
  newTransportCounters,
  type PeerAddress,
  type Protocol,
  type Splice,
  type Transport,
} from "../types.ts";
import type { MemoryConnection, MemoryEndOwner } from "./connection.ts";
import { MemoryProbe } from "./host-liveness-probe.ts";
import type { MemoryNetwork, MemoryTransportOptions } from "./network.ts";
import type { HandshakeVerdict, MemorySession, PipeSignal } from "./pipe.ts";
import { type Introduction, introduceLegs } from "./punch.ts";
import { joinLegs, MemoryLeg } from "./relay-leg.ts";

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
  /** The id in the hello. An end of a circuit knows it in advance, and requires it. */
  readonly peerId: PeerId;
}

/** A circuit, and the peer at its other end. */
interface Via {
  readonly id: PeerId;
  readonly circuit: Circuit;
}

interface Punch {
  readonly deadline: Timer;
  readonly onIntroduction: (introduction: Introduction) => void;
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
  readonly #admission: ConnectionLimits;
  readonly #ends = new Set<MemoryConnection>();
  readonly #dialling = new Map<MemoryConnection, Dialling>();
  readonly #accepted = new Map<MemoryConnection, Accepted>();
  readonly #legs = new Map<MemoryConnection, MemoryLeg>();
  /** The connections to a relay that wait for an introduction, or for the peer's attempt. */
  readonly #punches = new Map<MemoryConnection, Punch>();
  readonly #splices: RelaySplices<MemoryLeg>;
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
    this.#admission = new ConnectionLimits(this.#limits);
    this.#splices = new RelaySplices(env);
  }

  get localAddresses(): readonly Address[] {
    return this.#listening === undefined ? [] : [this.#knownAddress];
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

  dial(peer: PeerAddress, protocol: Protocol, { signal }: DialOptions): Promise<Connection> {
    return this.#dial(peer, protocol, signal, undefined);
  }

  splice(isPunch = false): Splice {
    return this.#splices.open(isPunch ? introduceLegs : (one, other) => joinLegs(this.peerId, one, other));
  }

  dialCircuit(id: PeerId, circuit: Circuit, protocol: Protocol, { signal }: DialOptions): Promise<Connection> {
    return this.#dial({ id, addresses: [routeOf(id, circuit).remoteAddress] }, protocol, signal, { id, circuit });
  }

  acceptCircuit(id: PeerId, circuit: Circuit): void {
    if (this.#listening === undefined) return;
    const onEnd = (end: MemoryConnection): void => void this.#admitConnection(end, id);
    this.#enterCircuit({ id, circuit }, onEnd, () => this.counters.handshakesFailed++);
  }

  probe(address: Address): HostProbe {
    return new MemoryProbe(this.env, () => this.#network.answerOf(this.address, address));
  }

  async #dial(peer: PeerAddress, protocol: Protocol, signal: AbortSignal, via: Via | undefined): Promise<Connection> {
    try {
      const connection = await dialInOrder(peer, this.peerId, signal, (address) =>
        this.#dialAddress(peer.id, address, protocol, signal, via),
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
    this.#listening = undefined;
    this.#ends.clear();
    this.#dialling.clear();
    this.#accepted.clear();
    this.#legs.clear();
    this.#punches.clear();
  }

  async #close(): Promise<void> {
    this.#isClosed = true;
    this.#listening = undefined;
    this.#network.forget(this);
    const closed = transportClosed();
    for (const [end, dialling] of [...this.#dialling]) {
      end.destroy();
      dialling.reject(closed);
    }
    this.#splices.close();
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
    via: Via | undefined,
  ): Promise<Connection> {
    if (this.#isClosed) return Promise.reject(transportClosed());
    const timeoutMs = this.#limits.handshakeTimeoutMs;
    const onTimeout = (): DialError => new DialError("unreachable", `${address}: connection timed out`);
    return withDeadline<Connection>({ env: this.env, signal, timeoutMs, onTimeout }, (resolve, reject) => {
      const greet = (end: MemoryConnection): void => {
        this.#ends.add(end);
        this.#dialling.set(end, { expectedId, resolve, reject });
        end.session = { protocol, exporter: new KeyExporter(this.env.random.bytes(EXPORTER_SECRET_BYTES)) };
        end.send({ type: "hello", peerId: this.peerId, session: end.session });
      };
      const onMissed = (): void => reject(new DialError("unreachable", "the peer did not connect to this relay"));
      if (via !== undefined) return this.#enterCircuit(via, greet, onMissed);
      const end = this.#network.connect(this, address, protocol);
      greet(end);
      return () => end.destroy();
    });
  }

  /**
   * Gets this node's end of a circuit: a new connection to the relay, or the other side's leg if this node is the
   * relay.
   * @returns a function that abandons the circuit
   */
  #enterCircuit({ id, circuit }: Via, onEnd: (end: MemoryConnection) => void, onMissed: () => void): () => void {
    const { address, token } = circuit;
    if (address === undefined) {
      const onLeg = (leg: MemoryLeg): void => {
        if (leg.end.isOver) return onMissed();
        leg.end.reroute(routeOf(id, circuit));
        onEnd(leg.end);
        leg.forwardSignals((signal) => this.#onHandshakeSignal(leg.end, signal));
      };
      return this.#splices.take(token, { onLeg, onMissed });
    }
    const end = this.#network.connect(this, address, "");
    end.reroute(routeOf(id, circuit));
    end.send({ type: "token", token });
    if (circuit.isPunch === true) return this.#punch(end, onEnd);
    onEnd(end);
    return () => end.destroy();
  }

  /**
   * @param leg - the connection to the relay
   * @returns a function that abandons the attempt
   */
  #punch(leg: MemoryConnection, onEnd: (end: MemoryConnection) => void): () => void {
    let current = leg;
    const onPunched = (end: MemoryConnection): void => {
      current = end;
      end.reroute(leg);
      onEnd(end);
    };
    this.#ends.add(leg);
    this.#punches.set(leg, {
      deadline: this.env.after(this.#limits.handshakeTimeoutMs, () => leg.destroy()),
      onIntroduction: (introduction) =>
        introduction.accept({ transport: this, leg, onEnd: onPunched }, (one, other) =>
          this.#network.punch(one, other),
        ),
    });
    return () => current.destroy();
  }

  // ── For the ends ──

  arrivalEnv(): Env {
    return this.env;
  }

  onHandshake(end: MemoryConnection, signal: PipeSignal): void {
    const leg = this.#legs.get(end);
    if (leg === undefined) this.#onHandshakeSignal(end, signal);
    else leg.onSignal(signal);
  }

  #onHandshakeSignal(end: MemoryConnection, signal: PipeSignal): void {
    if (signal.type === "token") this.#onToken(end, signal.token);
    else if (signal.type === "introduction") this.#punches.get(end)?.onIntroduction(signal.introduction);
    else if (signal.type === "hello") this.#onHello(end, signal.peerId, signal.session);
    else if (signal.type === "verdict") this.#onHandshakeResult(end, signal.verdict);
    else if (signal.type === "open") this.#onOpen(end);
    else if (signal.type === "reset") this.#onBroken(end);
  }

  onHandshakeEnd(end: MemoryConnection): void {
    this.#accepted.get(end)?.slot.endHandshake();
  }

  onGone(end: MemoryConnection): void {
    this.#ends.delete(end);
    this.#dialling.get(end)?.reject(new DialError("handshake-failed", `${end.remoteAddress}: connection closed`));
    this.#dialling.delete(end);
    const accepted = this.#accepted.get(end);
    accepted?.deadline.cancel();
    accepted?.slot.release();
    this.#accepted.delete(end);
    this.#legs.get(end)?.onGone();
    this.#legs.delete(end);
    this.#punches.get(end)?.deadline.cancel();
    this.#punches.delete(end);
    if (this.#ends.size === 0) this.#onceEmpty?.();
  }

  #onToken(end: MemoryConnection, token: Uint8Array): void {
    const leg = new MemoryLeg(end);
    this.#ends.add(end);
    this.#legs.set(end, leg);
    if (!this.#splices.arrive(token, leg)) this.#failHandshake(end);
  }

  /** Starts the handshake of an incoming connection, or destroys it if a limit is reached. */
  #admitConnection(end: MemoryConnection, peerId: PeerId): Accepted | undefined {
    this.#ends.add(end);
    const slot = this.#admission.enter(parseAddress(end.remoteAddress)?.host ?? end.remoteAddress);
    if (slot === undefined) {
      this.counters.overLimit++;
      end.destroy();
      return undefined;
    }
    const deadline = this.env.after(this.#limits.handshakeTimeoutMs, () => {
      this.counters.handshakesTimedOut++;
      this.#failHandshake(end);
    });
    const accepted = { slot, deadline, peerId };
    this.#accepted.set(end, accepted);
    return accepted;
  }

  #onHello(end: MemoryConnection, peerId: PeerId, session: MemorySession): void {
    // Both ends of a circuit have dialed.
    if (this.#dialling.has(end) || end.isOver) return this.#onBroken(end);
    const accepted = this.#accepted.get(end) ?? this.#admitConnection(end, peerId);
    if (accepted === undefined) return;
    if (accepted.peerId !== peerId) return this.#failHandshake(end);
    end.session = session;
    const verdict = this.#checkHandshake(end, peerId);
    end.send({ type: "verdict", verdict });
    if (!verdict.ok) this.#failHandshake(end);
  }

  #checkHandshake(end: MemoryConnection, peerId: PeerId): HandshakeVerdict {
    if (!this.#listening?.protocols.includes(end.protocol)) {
      return { ok: false, failure: "alpn-refused", problem: `does not support ${end.protocol}` };
    }
    if (peerId === this.peerId) return { ok: false, failure: "self", problem: "this node dialed itself" };
    return { ok: true, peerId: this.peerId };
  }

  #failHandshake(end: MemoryConnection): void {
    this.counters.handshakesFailed++;
    end.destroy();
  }

  #onHandshakeResult(end: MemoryConnection, verdict: HandshakeVerdict): void {
    const dialling = this.#dialling.get(end);
    // The accepting end of a circuit gets a verdict if the relay does not listen.
    if (dialling === undefined) return this.#failHandshake(end);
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
    if (!verdict.ok)
      return new DialError(verdict.failure, `${address}: ${verdict.problem}`, verdict.code && { code: verdict.code });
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
