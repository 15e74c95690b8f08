// A member with a data directory, for disk-faults.tools.ts. Its parent calls the functions in `calls`.
import { defineMap, Network } from "../../../src/index.ts";

const [dataDir, ...bootstrap] = process.argv.slice(2) as [string, ...string[]];
const network = await Network.create("disk faults", { listen: "127.0.0.1:0", bootstrap, dataDir, logger: false });
// A long election timeout, so that load does not change the leader.
const tuning = { snapshotEveryEntries: 20, electionTimeoutMs: 3_000 };
const group = network.collections.join("data", { expect: 3, tuning });
const map = group.collection(defineMap<string, string>("values"));

const calls = {
  /** Overwrites one key, so the state stays small. */
  write: async (count: number, bytes: number) => {
    for (let i = 0; i < count; i++) await map.set("key", "v".repeat(bytes), { timeoutMs: 30_000 });
  },
  read: () => map.get("key")?.length,
  leads: () => group.isLeader,
  problems: () => network.status().problems.map(({ code }) => code),
  heldBytes: async () => {
    // Buffers are freed in the background, and the second collection waits for that.
    for (let i = 0; i < 2; i++) globalThis.gc?.();
    const { heapUsed, arrayBuffers } = process.memoryUsage();
    return heapUsed + arrayBuffers;
  },
};
export type Calls = typeof calls;

process.on("disconnect", () => process.exit());
process.on("message", async ([name, ...args]: [keyof Calls, number, number]) => {
  process.send?.([await calls[name](...args)]);
});
process.send?.([network.status().addresses[0]]);
