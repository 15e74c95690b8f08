import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import type { Network } from "../../../src/index.ts";
import { InMemoryLogStore } from "../../../src/stores/index.ts";
import { recording } from "../recordings.ts";
import { joinOnLog, joinOnPairs, NUMBERS, type recordCustomStores } from "./custom-stores.ts";
import { withFolder, withNode } from "./folders.ts";

const { files, base, entries, pairs } = recording<Awaited<ReturnType<typeof recordCustomStores>>>(
  "0.7.0",
  "custom-stores",
);

function recordedLog(): InMemoryLogStore {
  const log = new InMemoryLogStore();
  log.resetTo(base);
  for (const { data, term } of entries) log.append(data, term);
  return log;
}

for (const [name, join] of Object.entries({
  logStorage: (network: Network, dataDir: string) => joinOnLog(network, dataDir, recordedLog()),
  databaseStorage: (network: Network) => joinOnPairs(network, new Map(Object.entries(pairs))),
})) {
  test(`a class machine continues on what ${name} of 0.7.0 stored`, () =>
    withFolder(files, (dataDir) =>
      withNode(dataDir, async (network) => {
        const group = join(network, dataDir);
        await group.execute(99);
        deepEqual((await group.query(null)).result, [...NUMBERS, 99]);
      }),
    ));
}
