import { createServer } from "node:http";
import { Server, type ServerOptions, type Socket as ServerSocket } from "socket.io";
import { Adapter } from "socket.io-adapter";
import { connect, type Socket } from "socket.io-client";
import { socketAdapter } from "../../../src/adapters/index.ts";
import type { Pair, PairNode } from "./pair.ts";

export function heard(client: Socket, event: string): Promise<unknown[]> {
  return new Promise((resolve) => client.once(event, (...values: unknown[]) => resolve(values)));
}

/** A socket.io server with one connected client. */
export interface Served {
  readonly io: Server;
  readonly url: string;
  readonly client: Socket;
  readonly socket: ServerSocket;
  /** The events that the client has received, with their arguments. */
  readonly events: unknown[][];
}

type ServeOptions = Partial<ServerOptions> & { readonly Class?: typeof Server };

let clusters = 0;

/** The servers and clients of one test. They have a separate stream, so tests can share their nodes. */
export class Servers implements AsyncDisposable {
  readonly name = `socket.io-${clusters++}`;
  readonly #pair: Pair;
  readonly #servers: Server[] = [];
  readonly #clients: Socket[] = [];

  constructor(pair: Pair) {
    this.#pair = pair;
  }

  async add({ network, group }: PairNode, { Class = Server, ...options }: ServeOptions = {}): Promise<Served> {
    const http = createServer();
    const { name } = this;
    const adapter =
      options.adapter ?? socketAdapter(Adapter, network, options.connectionStateRecovery ? { name, group } : { name });
    const io = new Class(http, { serveClient: false, ...options, adapter });
    this.#servers.push(io);
    const url = await this.#pair.serve(http);
    const { client, events } = await this.connect(url);
    return { io, url, client, events, socket: io.sockets.sockets.get(client.id ?? "") as ServerSocket };
  }

  async two(options: ServeOptions = {}): Promise<[Served, Served]> {
    const { first, second } = this.#pair;
    const both = await Promise.all([this.add(first, options), this.add(second, options)]);
    await Promise.all([first.network.when.ready(), second.network.when.ready()]);
    return both;
  }

  async connect(url: string, auth: object = {}): Promise<Pick<Served, "client" | "events">> {
    const client = connect(url, { transports: ["websocket"], forceNew: true, reconnection: false, auth });
    this.#clients.push(client);
    const events: unknown[][] = [];
    client.onAny((...event) => events.push(event));
    await heard(client, "connect");
    return { client, events };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const client of this.#clients) client.close();
    await Promise.all(this.#servers.map((server) => server.close()));
  }
}
