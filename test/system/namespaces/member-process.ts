// A node with a group, a lock, a stream and a service, which takes orders from `Member`.
import { pathToFileURL } from "node:url";
import type * as Mosaik from "../../../src/index.ts";

export interface MemberSettings {
  /** The main file of a release. Default: the current source. */
  readonly build?: string;
  readonly name: string;
  readonly secret: string;
  readonly bootstrap: string;
  readonly expect: number;
}

const { build, name, secret, bootstrap, expect } = JSON.parse(process.argv[2] ?? "") as MemberSettings;
const mosaik: typeof Mosaik = await (build === undefined
  ? import("../../../src/index.ts")
  : import(pathToFileURL(build).href));
// All members use the same port, so behind different NATs they announce the same address.
const options = { secret, bootstrap, nodeName: name, listen: "0.0.0.0:7000" };
const network = await mosaik.Network.create(
  "reach",
  process.env["MOSAIK_LOG"] ? options : { ...options, logger: false },
);
const group = network.collections.join("shop", { expect, storage: "memory" });
const counters = group.collection(mosaik.defineMap<string, number>("counters"));
const blobs = group.collection(mosaik.defineMap<number, Uint8Array>("blobs"));
const locks = group.collection(mosaik.defineLocks("locks"));
const streamOf = (producer: string) => mosaik.defineStream<number>(`numbers-of-${producer}`);
const serviceOf = (server: string) => mosaik.defineService<string, string>(`greeting-of-${server}`);
const producer = network.streams.produce(streamOf(name), { lagging: "wait" });
network.services.serve(serviceOf(name), (caller) => `${name} greets ${caller}`);
let lease: Mosaik.Lease | undefined;

async function writeBlobs(count: number, bytes: number, signal = AbortSignal.timeout(50_000)): Promise<void> {
  await Promise.all(Array.from({ length: count }, (_, key) => blobs.set(key, new Uint8Array(bytes), { signal })));
}

const ORDERS = {
  peerId: async () => network.peerId,
  peerCount: async () => network.discovery.peers().length,
  online: async () => void (await group.when.online()),
  setSecrets: async (secret: readonly string[]) => network.update({ secret }),
  status: async () => network.status(),
  links: async () => network.inspect().links as readonly { peer: string; protocol: string; relay?: string }[],
  lead: () => group.transferLeadership(network.peerId),
  increment: async () => (await counters.increment("count", 1, { timeoutMs: 30_000 })).result,
  term: async () => group.term,
  writeBlobs: (count: number, bytes: number) => writeBlobs(count, bytes),
  async countBlobs() {
    await group.sync({ timeoutMs: 50_000 });
    return blobs.size;
  },
  /** Writes in a `whileLeader` job, and gives up at its third start. Returns the number of starts. */
  async writeBlobsWhileLeader(count: number, bytes: number) {
    const stop = new AbortController();
    let starts = 0;
    const job = async ({ signal }: { signal: AbortSignal }): Promise<void> => {
      if (++starts < 3) await writeBlobs(count, bytes, signal);
      stop.abort();
    };
    await group.whileLeader(job, { signal: stop.signal }).catch((cause: unknown) => {
      if (!stop.signal.aborted) throw cause;
    });
    return starts;
  },
  sentBytes: async () => Number(/^mosaik_network_sent_bytes_total\S* (\S+)/m.exec(network.metrics())?.[1]),
  punches: async (result: string) =>
    Number(
      new RegExp(`^mosaik_hole_punches_total.*result="${result}"\\S* (\\d+)`, "m").exec(network.metrics())?.[1] ?? 0,
    ),
  tryLock: async () => (lease = await locks.tryAcquire("key")) !== undefined,
  unlock: async () => lease?.release(),
  /** Sends the numbers below `count`, once there is a consumer. */
  async produce(count: number) {
    await producer.when.subscribed();
    for (let number = 0; number < count; number++) await producer.send(number);
  },
  /** Returns the first `count` numbers, or fewer if the time runs out. */
  async consume(from: string, count: number, withinMs: number) {
    const consumer = network.streams.consume(streamOf(from));
    const timer = setTimeout(() => void consumer.close(), withinMs);
    const numbers: number[] = [];
    for await (const { value } of consumer.messages()) if (numbers.push(value) === count) break;
    clearTimeout(timer);
    await consumer.close();
    return numbers;
  },
  call: (server: string) => network.services.connect(serviceOf(server)).call(name, { timeoutMs: 30_000 }),
  setBootstrap: async (bootstrap: string) => network.update({ bootstrap }),
} as const;

export type Orders = typeof ORDERS;

process.on("message", async ({ id, order, args }: { id: number; order: keyof Orders; args: [never, never, never] }) => {
  try {
    const run: (...all: typeof args) => Promise<unknown> = ORDERS[order];
    process.send?.({ id, result: await run(...args) });
  } catch (cause) {
    const { code, message } = cause as Mosaik.MosaikError;
    process.send?.({ id, error: `${name}, ${order}: ${code}: ${message}` });
  }
});
