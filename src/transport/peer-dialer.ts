import { type Env, LIMITS, type OpenWaits } from "../env/index.ts";
import type { PeerId } from "../identity/index.ts";
import type { Link } from "../wire/index.ts";
import { type AddressRaceInit, raceAddresses } from "./address-race.ts";
import { proofOfEndAt, withDeadline } from "./dial-helpers.ts";
import type { DialLimiter } from "./dial-limiter.ts";
import { LinkRefused, type ProtocolHandler } from "./endpoint-types.ts";
import type { AttemptOptions, LinkInitiator } from "./link-initiator.ts";
import { MovableConnection } from "./punching/movable-connection.ts";
import { withProgress } from "./route-race.ts";
import { type Routes, setNewest, type Ways } from "./routes.ts";
import { type Address, type Connection, DialError, type PeerAddress, type Protocol, type Transport } from "./types.ts";

const noop = (): void => {};

interface PeerDialerOptions {
  readonly env: Env;
  readonly transport: Transport;
  readonly handlers: ReadonlyMap<Protocol, ProtocolHandler>;
  readonly handshakes: OpenWaits;
  readonly limiter: DialLimiter;
  readonly initiator: LinkInitiator;
  readonly routes: Pick<Routes, "dial" | "onReached" | "reachedAt">;
  readonly onBug: (cause: unknown) => void;
}

/** Opens a new connection to a peer, at one of its addresses or through a relay. */
export class PeerDialer {
  /**
   * The address at which each peer answered last, with the oldest first. A dial tries this address first, even if the
   * peer no longer announces it. A container may announce an unreachable address, while its published port
   * works.
   */
  readonly #reached = new Map<PeerId, Address>();
  readonly #options: PeerDialerOptions;

  constructor(options: PeerDialerOptions) {
    this.#options = options;
  }

  resolveAddress(address: Address, signal: AbortSignal, timeoutMs: number): Promise<readonly Address[]> {
    const { env, transport } = this.#options;
    const onTimeout = (): DialError => new DialError("unreachable", `DNS lookup of ${address} timed out`);
    return withDeadline({ env, signal, timeoutMs, onTimeout }, (resolve, reject) => {
      const controller = new AbortController();
      transport.resolve(address, controller.signal).then(resolve, reject);
      return () => controller.abort(onTimeout());
    });
  }

  dialDirectOrRelayed(peer: PeerAddress, protocol: Protocol, options: AttemptOptions): Promise<Link> {
    const { id } = peer;
    const direct: Ways["direct"] = (signal, onProgress, onTry) =>
      this.#raceAddresses(peer, signal, (address, either, onAnswer) => {
        onTry(address);
        return withProgress(onProgress, [onAnswer, options.onAnswer], (onAnswers) =>
          this.#dialAddress(id, address, protocol, { ...options, signal: either, onAnswer: onAnswers }),
        );
      });
    if (id === undefined || options.isDirect === true) return direct(options.signal, noop, noop);
    const relayed: Ways["relayed"] = (signal, onProgress, circuit) =>
      withProgress(onProgress, [options.onAnswer], async (onAnswer) => {
        this.#options.initiator.throwIfRecentlyRejected(id);
        return this.#options.initiator.dialWithEachSecret(protocol, { ...options, signal, onAnswer }, async (either) =>
          MovableConnection.ifRelayed(await this.#options.transport.dialCircuit(id, await circuit(), protocol, either)),
        );
      });
    const isEssential = this.#options.handlers.get(protocol)?.isEssential === true;
    return this.#options.routes.dial(id, options.signal, { direct, relayed, isEssential });
  }

  async #raceAddresses<T extends Link | Connection>(
    peer: PeerAddress,
    signal: AbortSignal,
    attempt: AddressRaceInit<T>["attempt"],
  ): Promise<T> {
    const reached = peer.id === undefined ? undefined : this.#reached.get(peer.id);
    const advertised = new Set<Address>();
    const failures = new Map<Address, unknown>();
    try {
      return await raceAddresses<T>({
        env: this.#options.env,
        addresses: reached === undefined ? peer.addresses : [reached, ...peer.addresses],
        signal,
        resolve: async (address, either) => {
          const found = await this.resolveAddress(address, either, LIMITS.handshakeTimeoutMs);
          if (peer.addresses.includes(address)) for (const one of found) advertised.add(one);
          return found;
        },
        attempt: (address, either, onAnswer) => {
          const attempting = attempt(address, either, onAnswer);
          attempting.catch((cause: unknown) => failures.set(address, cause));
          return attempting;
        },
        // A peer that was dialled by id rejects us at every address. Without an id, another peer may answer at the next
        // address.
        isFinal: (cause) => !(cause instanceof DialError) && !(cause instanceof LinkRefused && peer.id === undefined),
        discard: (late) => late.destroy(),
      });
    } catch (cause) {
      if (!(cause instanceof DialError) || peer.id === undefined || signal.aborted) throw cause;
      const known = this.#options.routes.reachedAt(peer.id);
      // A peer that has moved has left its previous address too.
      throw (known.some((address) => advertised.has(address)) && proofOfEndAt(known, failures, cause)) || cause;
    }
  }

  /**
   * Closes the connection after the TLS handshake. The address is tried first from now on. A failure forgets no address,
   * because trials run during outages.
   */
  async probeDirectly(id: PeerId, addresses: readonly Address[], protocol: Protocol): Promise<boolean> {
    const probe = (signal: AbortSignal, onAnswer: () => void): Promise<Connection> =>
      this.#raceAddresses({ id, addresses }, signal, async (address, either) => {
        this.#rejectOwnAddress(address);
        const peer = { id, addresses: [address] };
        const connection = await this.#options.transport.dial(peer, protocol, { signal: either, onAnswer });
        this.#recordReachedAddress(id, address);
        return connection;
      });
    try {
      const connection = await this.#options.handshakes.run(undefined, (signal) =>
        this.#options.limiter.run({ peer: id, protocol, isSecond: true, signal }, (onAnswer) =>
          probe(signal, onAnswer),
        ),
      );
      connection.destroy();
      return true;
    } catch (cause) {
      if (!(cause instanceof DialError)) this.#options.onBug(cause);
      return false;
    }
  }

  async #dialAddress(
    id: PeerId | undefined,
    address: Address,
    protocol: Protocol,
    options: AttemptOptions,
  ): Promise<Link> {
    this.#rejectOwnAddress(address);
    if (id !== undefined) this.#options.initiator.throwIfRecentlyRejected(id);
    const link = await this.#options.initiator.dialWithEachSecret(protocol, options, (either) =>
      this.#dialTransport(id, address, protocol, either),
    );
    this.#recordReachedAddress(link.remoteId, address);
    return link;
  }

  #recordReachedAddress(id: PeerId, address: Address): void {
    setNewest(this.#reached, id, address);
    this.#options.routes.onReached(id, address);
  }

  #rejectOwnAddress(address: Address): void {
    if (this.#options.transport.localAddresses.includes(address))
      throw new DialError("self", `${address} is an address of this node`);
  }

  async #dialTransport(
    id: PeerId | undefined,
    address: Address,
    protocol: Protocol,
    options: Parameters<Transport["dial"]>[2],
  ): Promise<Connection> {
    try {
      return await this.#options.transport.dial({ id, addresses: [address] }, protocol, options);
    } catch (cause) {
      if (id !== undefined && !options.signal.aborted && this.#reached.get(id) === address) this.#reached.delete(id);
      throw cause;
    }
  }
}
