// A service that uses every feature, on three nodes in this process, with real sockets.
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gateway } from "../../../src/gateway/index.ts";
import {
  defineLocks,
  defineMachine,
  defineMap,
  defineQueue,
  defineService,
  defineStream,
  defineTopic,
  Network,
  Rejection,
} from "../../../src/index.ts";
import { defineDatabase, openDatabase } from "../../../src/sqlite/index.ts";

export const TOKEN = "a-token-for-this-test-only-0123456789";
/** For timeouts and leases, which must outlast the pause of a heap snapshot on a loaded host. */
export const LONG_MS = 300_000;
/** Short logs, so that they reach their full size while the test warms up. */
export const JOIN = { expect: 3, timeoutMs: LONG_MS, tuning: { snapshotEveryEntries: 32, electionTimeoutMs: 3_000 } };
const KEEP = { keepDoneCount: 10, keepFailedCount: 10 };

export const Values = defineMap<string, number>("values");
export const Locks = defineLocks("locks");
export const Jobs = defineQueue<string, void, number>("jobs", KEEP);
export const RemoteJobs = defineQueue<number>("remote", KEEP);
export const Echo = defineService<string, string>("echo");
export const Chat = defineTopic<number>("chat");
export const Ticks = defineStream<number>("ticks");
export const Rows = defineDatabase("rows", {
  migrations: ["CREATE TABLE t (id INTEGER PRIMARY KEY, n); INSERT INTO t VALUES (0, 0)"],
});
export const Counter = defineMachine("counter", {
  state: () => ({ count: 0 }),
  commands: {
    add: (state) => ++state.count,
    reject: (_, serial: number) => raise(new Rejection(`reason ${serial}`)),
    fail: (_, serial: number) => raise(new Error(`bug ${serial}`)),
  },
  queries: { count: ({ count }) => count },
});

export type Member = Awaited<ReturnType<typeof startMember>>;

export interface Service extends Member {
  /** The node that runs the servers and the gateway. */
  readonly other: Member;
  readonly gatewayUrl: string;
  /** One signal for all calls, like an application's signal for its shutdown. */
  readonly signal: AbortSignal;
  /** Closes the handle before the service stops. */
  own<H extends { close(): unknown }>(handle: H): H;
}

export function raise(error: Error): never {
  throw error;
}

export async function withService(storage: "disk" | "memory", use: (service: Service) => Promise<void>): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "mosaik-leaks-"));
  const networks: Network[] = [];
  const handles: { close(): unknown }[] = [];
  const own: Service["own"] = (handle) => {
    handles.unshift(handle);
    return handle;
  };
  try {
    for (const name of ["ada", "bob", "cyd"]) {
      const dataDir = storage === "disk" ? join(folder, name) : undefined;
      const bootstrap = networks[0]?.status().addresses;
      networks.push(await Network.create("leaks", { listen: "127.0.0.1:0", dataDir, bootstrap, logger: false }));
    }
    const [member, other] = (await Promise.all(networks.map(startMember))) as [Member, Member];
    const gatewayUrl = await startServers(other, own);
    await use({ ...member, other, gatewayUrl, signal: new AbortController().signal, own });
  } finally {
    for (const handle of handles) await handle.close();
    await Promise.all(networks.map((network) => network.close()));
    rmSync(folder, { recursive: true });
  }
}

async function startMember(network: Network) {
  const group = network.collections.join("data", JOIN);
  const counter = network.groups.join("counter", { ...JOIN, machine: Counter });
  const db = openDatabase(network, Rows, JOIN);
  await network.when.ready();
  const [map, locks, jobs] = [group.collection(Values), group.collection(Locks), group.collection(Jobs)];
  jobs.work(
    async (job) => {
      if (job.value === "fail") throw new Error(`job ${job.id} has failed`);
      if (job.value !== "finish") return;
      await job.save(1);
      await job.finish((on) => void on(map).set(`finished ${job.token % 16}`, 1));
    },
    { concurrency: 16, attempts: 2, backoffMs: 1, leaseMs: LONG_MS },
  );
  for (const changes of [map.watch(), jobs.watch()]) void drain(changes);
  const [topic, producer] = [network.topics.open(Chat), network.streams.produce(Ticks, { lagging: "wait" })];
  return { network, group, counter, db, map, locks, jobs, topic, producer };
}

/** @returns the gateway's URL */
async function startServers({ network, group, topic, locks }: Member, own: Service["own"]): Promise<string> {
  network.services.serve(Echo, async (request, { signal }) => {
    if (request === "hang" && !signal.aborted) await once(signal, "abort");
    return request.startsWith("fail") ? raise(new Error(request)) : request;
  });
  void drain(network.streams.consume(Ticks));
  void drain(await topic.subscribe({ prefix: "room" }));
  await locks.acquire("held", { leaseMs: LONG_MS });
  const listener = gateway({ group, collections: [Values, Locks, RemoteJobs], token: TOKEN });
  const server = createServer({ keepAliveTimeout: LONG_MS }, listener);
  own({ close: () => server.close().closeAllConnections() });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function drain(source: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of source);
}
