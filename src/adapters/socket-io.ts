import { badOption, checkFields, MosaikError, type Options } from "../env/index.ts";
import type { PeerId } from "../identity/index.ts";
import type { Network } from "../network/index.ts";
import { type Consumer, defineStream, type Message, type Producer } from "../streams/index.ts";

/** Options of `socketAdapter`. */
export type SocketOptions = Options<{
  /** Servers with the same name form one cluster. Default: `socket.io`. */
  name: string;
}>;

/**
 * Creates an adapter that connects a socket.io server to those on all other nodes, so that broadcasts, `fetchSockets`
 * and `serverSideEmit` reach every server: `new Server({ adapter: socketAdapter(Base, network) })`.
 *
 * It needs no group or quorum: servers that can reach each other form a cluster, and a dead server is dropped
 * immediately. As with Redis, a disconnected client misses broadcasts, and `connectionStateRecovery` has no effect.
 *
 * @param Base - `ClusterAdapterWithHeartbeat` from the socket.io-adapter package
 * @throws `bad-option`
 */
export function socketAdapter<Adapter extends object>(
  Base: { readonly prototype: Adapter },
  network: Network,
  options: SocketOptions = {},
): (namespace: unknown) => Adapter {
  checkFields(options, "options", ["name"]);
  if (typeof Base !== "function") {
    throw badOption("Base", "must be the `ClusterAdapterWithHeartbeat` class from socket.io-adapter");
  }
  /** One per server, because an application may run several servers with the same namespaces. */
  const clusters = new WeakMap<object, SocketCluster>();
  const clusterOf = ({ server }: { readonly server: object }): SocketCluster => {
    const cluster = clusters.get(server) ?? new SocketCluster(network, options.name ?? "socket.io");
    clusters.set(server, cluster);
    return cluster;
  };

  class SocketAdapter extends (Base as unknown as new (namespace: unknown, options: object) => ClusterAdapter) {
    readonly #cluster: SocketCluster;

    constructor(namespace: unknown) {
      super(namespace, {});
      this.#cluster = clusterOf(namespace as { readonly server: object });
      this.#cluster.add(this);
    }
    doPublish(message: ClusterMessage): Promise<string> {
      return this.#cluster.send(message).then(() => "");
    }
    doPublishResponse(requester: string, response: ClusterMessage): Promise<void> {
      return this.#cluster.send(response, requester);
    }
    override fetchSockets(wanted: unknown): Promise<unknown> {
      this.#cluster.look();
      return super.fetchSockets(wanted);
    }
    override serverSideEmit(packet: unknown[]): Promise<void> {
      this.#cluster.look();
      return super.serverSideEmit(packet);
    }
    override close(): Promise<void> {
      super.close();
      return this.#cluster.remove(this);
    }
  }
  // socket.io calls it with `new`, which an arrow function does not allow.
  return function open(namespace) {
    return new SocketAdapter(namespace) as unknown as Adapter;
  };
}

/** The part of socket.io's `ClusterAdapterWithHeartbeat` that is used here. Each namespace of a server has one. */
interface ClusterAdapter {
  readonly uid: string;
  readonly nsp: { readonly name: string };
  /** Also handles responses. */
  onMessage(message: ClusterMessage): void;
  fetchSockets(options: unknown): Promise<unknown>;
  serverSideEmit(packet: unknown[]): Promise<void>;
  close(): void;
}

/** `uid` is the adapter that sent it, and `nsp` its namespace. */
type ClusterMessage = Readonly<{ uid: string; nsp: string; type: number }>;

/** Message types, which are the same in all versions of socket.io. */
const HEARTBEAT = 2;
const ADAPTER_CLOSE = 13;

/** A message between servers. `to` is set if it is for a single server. */
type Envelope = Readonly<{ server: string; to?: string | undefined; message: unknown }>;

/** The location of another server's adapter. */
type Place = Readonly<{ server: string; peer: PeerId; namespace: string }>;

const LOOK_EVERY_MS = 500;
/** Beyond this many broadcasts in one event-loop tick, the oldest are dropped. */
const QUEUED_MAX = 16_384;
/** Limits the known adapters of other servers. The least recently seen are evicted first. */
const PLACES_MAX = 16_384;

/** Connects one server's adapters to those on other nodes, using a single stream for all namespaces. */
class SocketCluster {
  readonly #network: Network;
  readonly #name: string;
  readonly #adapters = new Map<string, ClusterAdapter>();
  /** The locations of other adapters, by `uid`. */
  readonly #places = new Map<string, Place>();
  /** Peers that know the adapters of this server. */
  #greeted: ReadonlySet<PeerId> = new Set();
  #open: { server: string; producer: Producer<Envelope>; consumer: Consumer<Envelope> } | undefined;

  constructor(network: Network, name: string) {
    this.#network = network;
    this.#name = name;
  }

  add(adapter: ClusterAdapter): void {
    this.#adapters.set(adapter.nsp.name, adapter);
    if (this.#open !== undefined) return;
    const server = adapter.uid;
    const stream = defineStream<Envelope, Envelope, string>(this.#name, {
      matches: ({ server, to }, wanted) => server !== wanted && (to === undefined || to === wanted),
    });
    const { streams } = this.#network;
    const onlineWhen = { minimumOf: 0 };
    // A slow server must not hold up the clients of the other servers.
    const producer = streams.produce(stream, { onlineWhen, lagging: "drop-oldest", maxQueued: QUEUED_MAX });
    const consumer = streams.consume(stream, { criteria: server });
    this.#open = { server, producer, consumer };
    void this.#receive(consumer);
    void this.#lookAgain(consumer);
  }

  /** Resolves once the last message of the server is sent, if this was its last adapter. */
  async remove(adapter: ClusterAdapter): Promise<void> {
    if (this.#adapters.get(adapter.nsp.name) === adapter) this.#adapters.delete(adapter.nsp.name);
    if (this.#adapters.size > 0 || this.#open === undefined) return;
    const { producer, consumer } = this.#open;
    this.#open = undefined;
    await Promise.all([producer.close(), consumer.close()]);
  }

  /** @param requester - the adapter to reply to. If omitted, the message is broadcast */
  async send(message: ClusterMessage, requester?: string): Promise<void> {
    if (this.#open === undefined) return;
    const to = requester === undefined ? undefined : this.#places.get(requester)?.server;
    await this.#open.producer.send({ server: this.#open.server, to, message: plainOf(message) });
  }

  /**
   * Detects servers that have joined or left. Otherwise socket.io would wait for a dead server's response until its
   * heartbeat times out.
   */
  look(): void {
    if (this.#open === undefined) return;
    const { producer, consumer } = this.#open;
    const heard = new Set(consumer.producers.map(({ peer }) => peer.id));
    for (const [uid, { peer, namespace }] of this.#places) {
      if (!heard.has(peer)) this.#deliver({ uid, nsp: namespace, type: ADAPTER_CLOSE });
    }
    const reached = new Set(producer.consumers.map(({ peer }) => peer.id));
    const hasNew = [...reached].some((peer) => !this.#greeted.has(peer));
    this.#greeted = reached;
    if (!hasNew) return;
    for (const { uid, nsp } of this.#adapters.values()) {
      this.send({ uid, nsp: nsp.name, type: HEARTBEAT }).catch(() => {});
    }
  }

  async #lookAgain(consumer: Consumer<Envelope>): Promise<void> {
    while (this.#open?.consumer === consumer) {
      this.look();
      try {
        await this.#network.clock.sleep(LOOK_EVERY_MS);
      } catch {
        return; // The network is closed.
      }
    }
  }

  async #receive(consumer: Consumer<Envelope>): Promise<void> {
    try {
      for await (const arrived of consumer.messages()) this.#take(arrived);
    } catch (error) {
      if (!MosaikError.is(error, "closed")) throw error;
    }
  }

  #take({ value, from }: Message<Envelope>): void {
    const message = value?.message as Partial<ClusterMessage> | null | undefined;
    if (typeof message?.uid !== "string" || typeof message.nsp !== "string" || typeof value.server !== "string") return;
    if (!this.#adapters.has(message.nsp)) return;
    this.#places.delete(message.uid);
    this.#places.set(message.uid, { server: value.server, peer: from, namespace: message.nsp });
    const [longestSilent = ""] = this.#places.keys();
    if (this.#places.size > PLACES_MAX) this.#places.delete(longestSilent);
    this.#deliver(message as ClusterMessage);
  }

  #deliver(message: ClusterMessage): void {
    if (message.type === ADAPTER_CLOSE) this.#places.delete(message.uid);
    try {
      this.#adapters.get(message.nsp)?.onMessage(message);
    } catch {
      // The message is from an incompatible socket.io version, or a client's value cannot be serialized as JSON.
    }
  }
}

/** A client controls its handshake data, and can nest it arbitrarily deep. */
const DEPTH_MAX = 100;

/** Converts a value to what socket.io sends to clients: JSON data and bytes. Anything deeper than `DEPTH_MAX` is dropped. */
function plainOf(value: unknown, depth = 0): unknown {
  if (depth > DEPTH_MAX) return undefined;
  if (value instanceof ArrayBuffer || ArrayBuffer.isView(value)) return value;
  const hasForm = typeof value === "object" && value !== null && "toJSON" in value;
  const data = hasForm && typeof value.toJSON === "function" ? value.toJSON() : value;
  if (typeof data === "function" || typeof data === "symbol") return undefined;
  if (typeof data !== "object" || data === null) return data;
  if (Array.isArray(data)) return data.map((item) => plainOf(item, depth + 1));
  const fields = Object.entries(data).filter(([key]) => key !== "__proto__");
  return Object.fromEntries(fields.map(([key, item]) => [key, plainOf(item, depth + 1)]));
}
