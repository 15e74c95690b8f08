import { ok, rejects } from "node:assert/strict";
import { test } from "node:test";
import { realEnv } from "../env/index.ts";
import { STORAGE_CONFORMANCE } from "./conformance.ts";
import { memoryStorageFactory, type Storage, type StorageFactory } from "./index.ts";

const BUGS: readonly (readonly [rule: string, bug: Partial<Storage>, message: RegExp])[] = [
  ["a closed store", { get: async () => undefined }, /rule "a closed store .*`get` must reject after `close`/],
  ["a write that leaves", { append: async () => 2 }, /rule "a write that leaves a gap.*accepted index 4/],
  ["pruning 2 of 5", { prunePrefix: async () => {} }, /rule "pruning 2 of 5.*start: 2/s],
];

for (const [rule, bug, message] of BUGS) {
  test(`a failed scenario names its rule: ${rule}`, async () => {
    const factory = memoryStorageFactory(realEnv());
    const scenario = STORAGE_CONFORMANCE.find(({ name }) => name.startsWith(rule));
    ok(scenario);
    const run = scenario.run({ isDurable: false, open: async (id) => Object.assign(await factory.open(id), bug) });
    await rejects(run, { code: "ERR_ASSERTION", message });
  });
}

test("every scenario closes the stores that it opened, whether it passes or fails", async () => {
  for (const bug of [{}, { storeId: "same", getRange: async () => [] }]) {
    for (const { name, run } of STORAGE_CONFORMANCE) {
      const factory = memoryStorageFactory(realEnv());
      const stores: Storage[] = [];
      const open: StorageFactory["open"] = async (id) => {
        const store = Object.assign(await factory.open(id), bug);
        stores.push(store);
        return store;
      };
      await run({ isDurable: false, open }).catch(() => {});
      for (const store of stores) await rejects(store.get(1), `a store is still open after: ${name}`);
    }
  }
});
