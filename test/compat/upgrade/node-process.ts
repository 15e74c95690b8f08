import { deepEqual } from "node:assert/strict";
import { pathToFileURL } from "node:url";
import type * as Mosaik from "../../../src/index.ts";
import { accessOf } from "./access-process.ts";
import { Counters } from "./counters.ts";
import { Bookkeeper } from "./database.ts";
import { type Entry, ledgerOf } from "./ledger.ts";

// A node of a given build, in a separate process. Its parent tells it when to start and stop sending commands and stream values.

export interface NodeSettings {
  /** The build's main file. */
  readonly build: string;
  /** The node runs the machine that the deploy brings. */
  readonly isNext: boolean;
  /** The name of this node in its commands and values. */
  readonly client: string;
  readonly network: {
    readonly bootstrap: readonly string[];
    readonly dataDir?: string;
    readonly secret?: readonly string[];
  };
  /** The node is a voter. Other nodes observe the group, and have a producer and a consumer of the stream. */
  readonly isVoter: boolean;
  /** Default: 3. */
  readonly voters?: number;
  /** A voter has both ends of the stream, too. */
  readonly hasStream?: boolean;
  /** The node also runs jobs and calls a service, which the observers serve. */
  readonly hasQueues?: boolean;
  /** The voter also writes to a database. */
  readonly hasDatabase?: boolean;
  /** The file of `mosaik/tickets`. Default: the node has no tickets. */
  readonly tickets?: string | undefined;
}

/** The values of one producer that arrived at a consumer. */
export interface Arrivals {
  received: number;
  missed: number;
  last: number;
  isOrdered: boolean;
}

const IN_FLIGHT = 8;
/** The pause of a worker between two commands. It gives a service's load and not a flood, so that figures do not depend on the machine. */
const PAUSE_MS = 5;
const TIMEOUT_MS = 30_000;

const settings = JSON.parse(process.argv[2] ?? "") as NodeSettings;
const { client, isVoter, voters = 3, hasStream = !isVoter } = settings;
const access = settings.tickets === undefined ? undefined : await accessOf(settings.tickets);
const mosaik: typeof Mosaik = await import(pathToFileURL(settings.build).href);
const network = await mosaik.Network.create("upgrade", {
  listen: "127.0.0.1:0",
  secret: "secret of the upgrade",
  logger: false,
  tickets: access?.tickets,
  ...settings.network,
});
const role = isVoter ? ({ expect: voters } as const) : ({ leadership: "observer" } as const);
// Snapshots come often, since they outlive the build that took them.
const tuning = { snapshotEveryEntries: 200 };
const group = network.groups.join("ledger", { ...role, tuning, machine: ledgerOf(mosaik, settings.isNext) });
const shop = network.collections.join("shop", { ...role, tuning });
const counters = new Counters(mosaik, shop, { timeoutMs: TIMEOUT_MS });
const bookkeeper = settings.hasDatabase
  ? new Bookkeeper(await import(new URL("sqlite.js", pathToFileURL(settings.build)).href), network, {
      ...{ client, isNext: settings.isNext },
      options: { expect: voters, tuning, timeoutMs: TIMEOUT_MS },
    })
  : undefined;
const groups = [group, shop, bookkeeper?.db.group].filter((joined) => joined !== undefined);

let isSending = false;
let sent = 0;
let workers: readonly Promise<void>[] = [];
const pause = (): Promise<void> => new Promise((resolve) => setTimeout(resolve, PAUSE_MS));

async function repeat(step: () => Promise<unknown>): Promise<void> {
  for (; isSending; await pause()) await step();
}

const work = (): Promise<void> =>
  repeat(() => group.execute({ note: { client, number: ++sent } }, { timeoutMs: TIMEOUT_MS }));

const Parcels = mosaik.defineStream<Entry>("parcels");
const producer = hasStream ? network.streams.produce(Parcels, { lagging: "wait" }) : undefined;
const arrivals: Record<string, Arrivals> = {};
let parcels = 0;

async function consume(from: Mosaik.Consumer<Entry>): Promise<void> {
  for await (const { value, missed } of from.messages()) {
    const seen = (arrivals[value.client] ??= { received: 0, missed: 0, last: 0, isOrdered: true });
    seen.isOrdered &&= value.number === seen.last + 1;
    seen.last = value.number;
    seen.received++;
    seen.missed += missed;
  }
}
if (hasStream) void consume(network.streams.consume(Parcels));

/** One server runs each build, and every node calls both. */
const SERVERS = 2;

function callServers(): () => Promise<void> {
  const Echo = mosaik.defineService<Entry, Entry>("echo");
  if (!isVoter) network.services.serve(Echo, (request) => request);
  const echo = network.services.connect(Echo, { timeoutMs: TIMEOUT_MS });
  let number = 0;
  return async () => {
    if (number === 0) await echo.when.online({ minimumOf: SERVERS });
    const request = { client, number: ++number };
    for (const { id } of echo.servers) deepEqual(await echo.call(request, { to: id }), request);
  };
}
const moreLoad = settings.hasQueues ? [counters.work(mosaik), callServers()] : [];

const ORDERS = {
  peer: async () => ({ peerId: network.peerId, address: network.status().addresses[0] }),
  /** Resolves once the node is online, and connected with all voters. */
  settled: async () => {
    for (const joined of groups) {
      await joined.when.online();
      while (joined.members.filter((one) => one.role === "voter" && one.isConnected).length !== voters) await pause();
    }
  },
  /** Makes this node the leader, so that each build leads members of the other one. */
  lead: async () => void (await Promise.all(groups.map((joined) => joined.transferLeadership(network.peerId)))),
  subscribed: async (count: number) => producer?.when.subscribed({ minimumOf: count }),
  start: async () => {
    isSending = true;
    workers = Array.from({ length: IN_FLIGHT }, work);
    if (producer !== undefined) workers = [...workers, repeat(() => producer.send({ client, number: ++parcels }))];
    workers = [
      ...workers,
      repeat(() => counters.increment(client)),
      repeat(() => counters.incrementUnderLock()),
      repeat(() => counters.burst(`bursts of ${client}`)),
      ...moreLoad.map(repeat),
    ];
    if (bookkeeper !== undefined)
      workers = [...workers, repeat(() => bookkeeper.write()), repeat(() => bookkeeper.transact())];
    // The parent hears of a failed worker when it calls `stop`.
    for (const worker of workers) worker.catch(() => {});
  },
  /** Resolves once all commands and values are acknowledged. */
  stop: async () => {
    isSending = false;
    await Promise.all(workers);
    return { commands: sent, parcels, counters: counters.acknowledged, rows: bookkeeper?.sent };
  },
  pages: async () => (await group.query("pages", { timeoutMs: TIMEOUT_MS })).result,
  counters: async () => counters.read(),
  book: async () => bookkeeper?.read(),
  agreed: async () => network.inspect().groups.map((joined) => (joined as { agreed?: unknown }).agreed),
  arrivals: async () => arrivals,
  require: async () => network.update({ require: access?.require }),
  secret: async (secret: readonly string[]) => network.update({ secret }),
  peersWithoutFirst: async () => network.inspect().secrets.peersWithoutFirst,
  discovery: async () => {
    const { counters } = network.inspect().discovery as { counters: { dials: number; framesReceived: number } };
    return { ...counters, peers: network.status().peers };
  },
  close: async () => network.close(),
} as const;

export type Orders = typeof ORDERS;

process.on("disconnect", () => process.exit());
process.on("message", async ({ id, order, argument }: { id: number; order: keyof Orders; argument: never }) => {
  try {
    const result = await ORDERS[order](argument);
    process.send?.({ id, result });
  } catch (cause) {
    const { message, code, outcome } = cause as { message: string; code?: string; outcome?: string };
    process.send?.({ id, error: `${client}, ${order}: ${code ?? "bug"} (${outcome ?? "no outcome"}): ${message}` });
  }
  if (order === "close") process.disconnect();
});
