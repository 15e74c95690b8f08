/**
 * `mosaik/client`: collections and state machines through an HTTP gateway, without a replica. It needs only the globals
 * of the web platform.
 *
 * A method of `collection.ts` encodes a call. `connection.ts` passes it to a sender (`sender.ts`), which batches and
 * resends calls, and `gateways.ts` makes each HTTP request. Transactions, locks, workers and watches build on these.
 * The build keeps only what the client uses of other folders.
 */
import type { OneOrMore } from "../env/index.ts";
import { openClient } from "./client.ts";
import type { GatewayClient, GatewayClientOptions } from "./types.ts";
import { webEnv, webFetch } from "./web-platform.ts";

export type { Job, MapPage, ScanOptions, SetPage, Synced } from "../collections/index.ts";
export { DELETE } from "../collections/index.ts";
export { MosaikError, Rejection } from "../env/index.ts";
export type {
  ClientLocks as RemoteLocks,
  GatewayClient as Client,
  GatewayClientOptions as ClientOptions,
  Remote,
  RemoteCell,
  RemoteJob,
  RemoteList,
  RemoteMachine,
  RemoteMap,
  RemoteOn as On,
  RemotePage as Page,
  RemotePriorityQueue,
  RemoteQueue,
  RemoteSet,
} from "./types.ts";

/**
 * Creates a client of a gateway, for a process that holds no replica. It makes no request yet. With several URLs, it
 * starts at a random one and moves on when that fails. A script or a serverless function need not close it, unless it
 * holds a lock, worker or watch.
 *
 * @example
 * const shop = connect("http://127.0.0.1:8080", { token: process.env.MOSAIK_HTTP_TOKEN ?? "" });
 * const left = await shop.collection(defineMap<string, number>("stock")).get("tea");
 *
 * @throws `bad-option`
 */
export function connect(url: OneOrMore<string>, options: GatewayClientOptions): GatewayClient {
  return openClient(webEnv, url, options, webFetch);
}
