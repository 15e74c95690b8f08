// Overwrites a few MiB of data many times, and reports the most memory and disk space that this took.
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { defineMap, Network } from "../../../src/index.ts";

const [dataDir = "", dataBytes] = process.argv.slice(2);
const VALUE = "v".repeat(50_000);
const KEYS = Math.floor(Number(dataBytes) / VALUE.length);

const sizeOf = (name: string): number => statSync(join(dataDir, name), { throwIfNoEntry: false })?.size ?? 0;
const network = await Network.create("shop", { dataDir, logger: false });
const carts = network.collections.join("shop", { expect: 1 }).collection(defineMap<number, string>("carts"));
let diskBytes = 0;
// `maxRSS` would include the memory of the parent before this program started.
let memoryBytes = 0;
for (let count = 0; count < 4_000; count += 10) {
  await Promise.all(Array.from({ length: 10 }, (_, at) => carts.set((count + at) % KEYS, VALUE)));
  memoryBytes = Math.max(memoryBytes, process.memoryUsage.rss());
  const names = readdirSync(dataDir, { recursive: true, encoding: "utf8" });
  diskBytes = Math.max(
    diskBytes,
    names.reduce((sum, name) => sum + sizeOf(name), 0),
  );
}
await network.close();
console.log(JSON.stringify({ memoryBytes, diskBytes }));
