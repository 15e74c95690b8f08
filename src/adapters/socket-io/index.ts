/**
 * The socket.io adapter. `adapter` implements socket.io's interface for one namespace. `cluster` connects all
 * namespaces of a server to the other servers: `roster` tracks who they are, `requests` waits for their replies, and
 * `transport` carries the messages of `protocol`. `recovery` keeps sessions and missed packets in a group.
 */
import type { CollectionGroup } from "../../collections/index.ts";
import { badOption, checkFields } from "../../env/index.ts";
import { internalsOf, type Network } from "../../network/index.ts";
import { type LocalAdapter, type Namespace, NamespaceAdapter } from "./adapter.ts";
import { Cluster } from "./cluster.ts";

/**
 * Options of `socketAdapter`, which has these limits:
 *
 * - A new server holds its outgoing messages, and `network.when.ready()`, until it is connected to the running ones.
 *   After 3 seconds it logs a warning and continues without those that it cannot reach.
 * - A request includes every connected server, except those that shut down meanwhile. It fails if a server is lost
 *   before it replies, or sends no reply for 5 seconds.
 * - Values travel as JSON does, plus binary data, which arrives as a `Buffer`. Emitting a circular value throws. Fields
 *   of `socket.data` with a circular reference, such as timers, are left out with a warning. Errors in `serverSideEmit`
 *   listeners are logged.
 * - A message can be up to 128 MiB. A server that is disconnected, or 262,144 messages or 256 MiB
 *   behind, misses messages and logs a warning.
 * - `io.close()` waits up to 5 seconds for pending requests. After that, broadcasts and requests no longer reach other
 *   servers, and log a warning.
 */
export type SocketOptions = {
  /** Servers with the same name form one cluster. Default: `socket.io`. */
  readonly name?: string | undefined;
  /**
   * Stores sessions and missed events for socket.io's `connectionStateRecovery`. Nothing else needs a group.
   *
   * Each server keeps its latest 8 MiB of events there, and delivery does not wait for these writes. A client starts a
   * new session (`socket.recovered` is false) if its server crashed, the group has no quorum, or any event since the
   * last one that it received, even one for another room, is unavailable: expired, beyond the 8 MiB, or above 1 MiB. If
   * some clients rarely get events, broadcast a small one to everyone regularly.
   */
  readonly group?: CollectionGroup | undefined;
};

/** The part of a socket.io server that is used here. */
interface Server {
  readonly _opts?: { readonly connectionStateRecovery?: { readonly maxDisconnectionDuration?: number } };
  close(...parameters: unknown[]): unknown;
}

type AdapterClass = (new (namespace: unknown) => LocalAdapter) & { readonly prototype: LocalAdapter };

/** The methods that `NamespaceAdapter` wraps, and those that it replaces. */
const WRAPPED = ["broadcast", "broadcastWithAck", "addSockets", "delSockets", "disconnectSockets", "fetchSockets"];
const REPLACED = ["serverCount", "serverSideEmit", "persistSession", "restoreSession", "close"];

/** socket.io allows an infinite `maxDisconnectionDuration`, but a TTL must be finite. */
const DURATION_MAX_MS = 30 * 86_400_000;

/**
 * Connects a socket.io server (4.6 or newer) to those on all other nodes, so that broadcasts, `fetchSockets` and
 * `serverSideEmit` reach every server: `new Server({ adapter: socketAdapter(Adapter, network) })`. A server that is
 * disconnected or far behind misses messages, and only logs a warning.
 *
 * It needs no quorum: servers that can reach each other form a cluster, and a dead server is dropped immediately. Only
 * `connectionStateRecovery` needs a `group`. `SocketOptions` lists the limits.
 *
 * @param Base - `Adapter` from the socket.io-adapter package. Its `ClusterAdapterWithHeartbeat` works too
 * @throws `bad-option`
 */
export function socketAdapter<Adapter extends object>(
  Base: { readonly prototype: Adapter },
  network: Network,
  options: SocketOptions = {},
): (namespace: unknown) => Adapter {
  checkFields(options, "options", ["name", "group"]);
  if (options.group !== undefined && typeof options.group?.collection !== "function") {
    throw badOption("group", "must be the result of `network.collections.join(...)`");
  }
  const Local = inMemoryClassOf(Base);
  internalsOf(network);
  /** One per server, because an application may run several servers with the same namespaces. */
  const clusters = new WeakMap<Server, Cluster>();

  // socket.io calls it with `new`, which an arrow function does not allow.
  return function open(given) {
    const namespace = given as Namespace & { readonly server: Server };
    const { server } = namespace;
    let cluster = clusters.get(server);
    if (cluster === undefined || cluster.isClosed) cluster = openCluster(server, network, options);
    clusters.set(server, cluster);
    const adapter = new Local(namespace);
    const local = boundMethods(adapter, WRAPPED) as LocalAdapter;
    const clustered = new NamespaceAdapter(namespace, local, cluster);
    const uid = cluster.id + namespace.name;
    return Object.assign(adapter, boundMethods(clustered, [...WRAPPED, ...REPLACED]), { uid }) as unknown as Adapter;
  };
}

function boundMethods(object: object, names: readonly string[]): object {
  return Object.fromEntries(names.map((name) => [name, Reflect.get(object, name).bind(object)]));
}

/**
 * Skips socket.io's cluster adapters, which old versions lack, and which delay local delivery.
 *
 * @throws `bad-option`
 */
function inMemoryClassOf(Base: unknown): AdapterClass {
  let found = Base;
  while (typeof found === "function" && found.prototype?.onMessage !== undefined) found = Object.getPrototypeOf(found);
  if (typeof found === "function" && typeof found.prototype?.broadcastWithAck === "function")
    return found as AdapterClass;
  throw badOption("Base", 'must be the `Adapter` class: `import { Adapter } from "socket.io-adapter"`');
}

function openCluster(server: Server, network: Network, { name = "socket.io", group }: SocketOptions): Cluster {
  const wanted = server._opts?.connectionStateRecovery;
  const durationMs = Math.max(1, Math.min(wanted?.maxDisconnectionDuration ?? 120_000, DURATION_MAX_MS));
  const cluster = new Cluster(network, name, wanted && group ? { group, durationMs } : undefined);
  if (wanted && !group) {
    cluster.warn("`connectionStateRecovery` has no effect without a group; pass `{ group }` to `socketAdapter`");
  } else if (group && !wanted) {
    cluster.warn("the adapter's `group` is unused, because the server has no `connectionStateRecovery`");
  }
  // Older versions of socket.io, such as 4.6, do not close their adapters.
  const { close } = server;
  server.close = (...parameters) => {
    const result = close.apply(server, parameters);
    void cluster.close();
    return result;
  };
  return cluster;
}
