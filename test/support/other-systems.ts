// Helpers for tests that imitate other operating systems, or run on them.
import { syncBuiltinESMExports } from "node:module";
import type { TestContext } from "node:test";
import type { Storage, StorageFactory } from "../../src/storage/index.ts";

export function pretendPlatform(t: TestContext, value: NodeJS.Platform): void {
  const { platform } = process;
  Object.defineProperty(process, "platform", { value });
  t.after(() => Object.defineProperty(process, "platform", { value: platform }));
}

/** Replaces a function of one of Node's modules, for its named imports too. Disk threads do not see the replacement. */
export function replaceBuiltin<T extends object>(t: TestContext, module: T, name: keyof T, value: unknown): void {
  const set = (to: unknown): void => {
    Reflect.set(module, name, to);
    syncBuiltinESMExports();
  };
  const original = module[name];
  set(value);
  t.after(() => set(original));
}

/** Closes the stores that `run` leaves open, because Windows cannot delete a folder with open files. */
export async function closingStores(
  factory: StorageFactory,
  run: (factory: StorageFactory) => Promise<void>,
): Promise<void> {
  const stores: Storage[] = [];
  const open: StorageFactory["open"] = async (group) => {
    const store = await factory.open(group);
    stores.push(store);
    return store;
  };
  try {
    await run({ ...factory, open });
  } finally {
    await Promise.all(stores.map((store) => store.close()));
  }
}
