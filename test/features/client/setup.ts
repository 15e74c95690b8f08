import type { Client, ClientOptions } from "../../../src/client/index.ts";
import {
  type AnyMachine,
  type CollectionGroup,
  defineCell,
  defineList,
  defineLocks,
  defineMap,
  defineOnce,
  definePriorityQueue,
  defineQueue,
  defineSet,
  type Group,
} from "../../../src/index.ts";
import { simulatedGateway } from "../../support/gateway.ts";
import { Counter, type Nodes, scenario } from "../../support/groups/nodes.ts";
import { openTestedClient } from "./built.ts";

export const token = "a-token-for-these-tests";
export const Stock = defineMap<string, number>("stock");
export const Things = defineMap<string, unknown>("things");
export const Tags = defineSet<string>("tags");
export const Mode = defineCell<string>("mode");
export const Owner = defineOnce<string>("owner");
export const Log = defineList<string>("log");
export const Ranks = definePriorityQueue<string, string>("ranks");
export const Doors = defineLocks("doors");
export const Jobs = defineQueue<string, unknown>("jobs");
const collections = [Stock, Things, Tags, Mode, Owner, Log, Ranks, Doors, Jobs];

export interface SentRequest {
  readonly url: string;
  readonly body: string;
  readonly signal: AbortSignal | null | undefined;
}
/** What the network does with a request. */
export type Route = (deliver: () => Promise<Response>, request: SentRequest) => Promise<Response>;

export const delivered: Route = (deliver) => deliver();
export const frozen: Route = () => new Promise(() => {});
export const refused: Route = () => Promise.reject(new TypeError("fetch failed", { cause: { code: "ECONNREFUSED" } }));
export const replyLost: Route = async (deliver) => {
  await (await deliver()).text();
  throw new TypeError("the connection was reset");
};

// Node loads this class on first use, which must not happen during a simulation.
const { Headers } = globalThis;

/** Answers as a proxy would, without reaching the gateway. */
export function fromProxy(status: number, fields: Record<string, string> = {}, body = "an error page"): Route {
  return async () => ({ status, headers: new Headers(fields), text: async () => body }) as Response;
}

/** One member with a gateway under two URLs, and clients on a host named `client`. No request uses a socket. */
export class Shop {
  readonly nodes: Nodes;
  readonly requests: SentRequest[] = [];
  /** The routes of the next requests. Later ones take `route`. */
  readonly next: Route[] = [];
  readonly timers = new Set<object>();
  readonly warnings: string[] = [];
  route = delivered;
  /** Whether new clients trust their `fetch` not to resend, as on Node. */
  sendsOnce = true;
  skewMs = 0;
  /** How long the clients' process has been blocked in total. Only their clocks advance. */
  blockedMs = 0;
  group!: CollectionGroup;
  #gateway: ReturnType<typeof simulatedGateway> | undefined;
  readonly #clients: Client[] = [];
  #starts = 0;

  constructor(nodes: Nodes) {
    this.nodes = nodes;
  }

  /** Starts an empty group, which replaces the previous one. */
  async start(): Promise<void> {
    await this.#gateway?.close();
    if (this.#starts > 0) this.nodes.kill(`member-${this.#starts}`);
    const name = `member-${++this.#starts}`;
    this.group = (await this.nodes.start(name, { bootstrap: [] })).collections.join(name, { expect: 1 });
    await this.group.when.online();
    await this.replaceGateway();
  }

  async replaceGateway(...more: Group<AnyMachine>[]): Promise<void> {
    await this.#gateway?.close();
    const counter = this.nodes
      .network(`member-${this.#starts}`)
      .groups.join("counter", { machine: Counter, expect: 1 });
    this.#gateway = simulatedGateway({ group: this.group, collections, machines: [counter, ...more], token });
  }

  connect(options: Partial<ClientOptions> = {}, urls = "http://127.0.0.1/a http://127.0.0.1/b"): Client {
    const env = this.nodes.world.env("client");
    const clock = {
      monotonicUs: () => env.clock.monotonicUs() + this.blockedMs * 1_000,
      wallMs: () => env.clock.wallMs() + this.skewMs + this.blockedMs,
    };
    const after: typeof env.after = (ms, callback) => {
      const timer = env.after(ms, () => this.timers.delete(timer) && callback());
      this.timers.add(timer);
      return { cancel: () => this.timers.delete(timer) && timer.cancel() };
    };
    const send: typeof fetch = (url, init) => {
      const request = { url: String(url), body: String(init?.body), signal: init?.signal };
      this.requests.push(request);
      return (this.next.shift() ?? this.route)(() => this.#gateway?.fetch(url, init) as Promise<Response>, request);
    };
    const client = openTestedClient(
      { clock, after, random: env.random, warn: (text) => this.warnings.push(text) },
      urls,
      {
        token,
        fetch: Object.assign(send, { sendsOnce: this.sendsOnce }),
        ...options,
      },
    );
    this.#clients.push(client);
    return client;
  }

  /** Sends a request that a proxy has changed. */
  deliver(body: string): Promise<Response> {
    return this.#gateway?.fetch("", { body, headers: { authorization: `Bearer ${token}` } }) as Promise<Response>;
  }

  /** Freezes the URL that got the last request. */
  freezeCurrent(): void {
    const url = this.requests.at(-1)?.url;
    this.route = (deliver, request) => (request.url === url ? frozen : delivered)(deliver, request);
  }

  async close(): Promise<void> {
    for (const client of this.#clients) await client.close({ signal: AbortSignal.abort() });
    await this.#gateway?.close();
  }
}

export function withClient(title: string, play: (client: Client, shop: Shop) => Promise<void>): void {
  scenario(title, async (nodes) => {
    const shop = new Shop(nodes);
    await shop.start();
    await nodes.within(600_000, play(shop.connect(), shop));
    await shop.close();
  });
}

export async function resultOf<R>(written: Promise<{ readonly result: R }>): Promise<R> {
  return (await written).result;
}

export async function take<T>(events: AsyncIterable<T>, count: number): Promise<T[]> {
  const [iterator, taken] = [events[Symbol.asyncIterator](), [] as T[]];
  while (taken.length < count) taken.push((await iterator.next()).value);
  return taken;
}
