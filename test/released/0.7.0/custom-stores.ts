// A class machine on each adapter of `mosaik/stores`. Each store has a snapshot, and entries after it.
import { join } from "node:path";
import { defineClassMachine, type Network, type StorageFactory } from "../../../src/index.ts";
import { databaseStorage, InMemoryLogStore, type LogStore, logStorage } from "../../../src/stores/index.ts";
import { readFolder, withNode } from "./folders.ts";

export const NUMBERS: readonly number[] = Array.from({ length: 20 }, (_, at) => at);

class NumberList {
  #numbers: number[] = [];

  signature(): string {
    return "numbers/1";
  }
  apply(number: number): void {
    this.#numbers.push(number);
  }
  query(_: null): number[] {
    return [...this.#numbers];
  }
  snapshot(): number[] {
    return [...this.#numbers];
  }
  restore(chunks: Iterable<unknown>): void {
    this.#numbers = [...chunks] as number[];
  }
}

const machine = defineClassMachine("numbers", () => new NumberList(), { commands: "unnamed" });

function joinOn(network: Network, name: string, storage: StorageFactory) {
  return network.groups.join(name, { machine, storage, expect: 1, tuning: { snapshotEveryEntries: 8 } });
}

export function joinOnLog(network: Network, dataDir: string, log: LogStore) {
  return joinOn(
    network,
    "on-log",
    logStorage(() => log, { directory: join(dataDir, "ledger") }),
  );
}

export function joinOnPairs(network: Network, pairs: Map<string, Uint8Array>) {
  const put = (key: string, value: Uint8Array): void => void pairs.set(key, Uint8Array.from(value));
  const remove = (from: string, to: string): void => {
    for (const key of pairs.keys()) if (key >= from && key < to) pairs.delete(key);
  };
  const storage = databaseStorage({ get: (key) => pairs.get(key), transaction: async (work) => work({ put, remove }) });
  return joinOn(network, "on-pairs", storage);
}

export async function recordCustomStores(dataDir: string) {
  const [log, pairs] = [new InMemoryLogStore(), new Map<string, Uint8Array>()];
  await withNode(dataDir, async (network) => {
    for (const group of [joinOnLog(network, dataDir, log), joinOnPairs(network, pairs)])
      for (const number of NUMBERS) await group.execute(number);
  });
  const { start, end } = log.available();
  return {
    files: readFolder(dataDir),
    base: { index: start, term: log.termAt(start) as number },
    entries: log.getRange(start + 1, end).map(({ term, data }) => ({ term, data: Uint8Array.from(data) })),
    pairs: Object.fromEntries(pairs),
  };
}
