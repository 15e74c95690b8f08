// Groups with a storage that the program brings: a good one, and others that fail, hang or return nonsense.
import { deepEqual, equal, match, ok, rejects, throws } from "node:assert/strict";
import { describe, it } from "node:test";
import { type Env, type MosaikError, realEnv } from "../../../../src/env/index.ts";
import { Network } from "../../../../src/index.ts";
import { memoryStorageFactory, SimDisk, type Storage, type StorageFactory } from "../../../../src/storage/index.ts";
import { Counter, type Counters, type Nodes, scenario } from "../../../support/groups/nodes.ts";

/** Makes a storage as a program would write it: another object, with errors that are not the library's. */
function factoryOf(inner: StorageFactory, change: (storage: Storage) => Partial<Storage> = () => ({})): StorageFactory {
  return {
    isDurable: inner.isDurable,
    open: async (group) => changed(await inner.open(group), change),
  };
}

function changed(storage: Storage, change: (storage: Storage) => Partial<Storage>): Storage {
  const changes = change(storage);
  return new Proxy(storage, {
    get: (target, name) => {
      const value = Reflect.get(name in changes ? changes : target, name, name in changes ? changes : target);
      return typeof value === "function" ? value.bind(name in changes ? changes : target) : value;
    },
  });
}

const full = (): Promise<never> => Promise.reject(Object.assign(new Error("quota reached"), { code: "storage-full" }));
const never = (): Promise<never> => new Promise(() => {});

async function joined(nodes: Nodes, make: (env: Env) => StorageFactory): Promise<Counters> {
  const network = await nodes.start("ada");
  return network.groups.join("counter", { machine: Counter, expect: 1, storage: make(nodes.world.env("ada")) });
}

const problemsOf = (nodes: Nodes): readonly string[] =>
  nodes
    .network("ada")
    .status()
    .problems.map(({ code, message }) => `${code}: ${message}`);

scenario("three members in stores of their program come back after all lost their power", async (nodes) => {
  const names = ["ada", "bob", "cyd"];
  const disks = names.map((name) => new SimDisk(name, nodes.world.random.fork(`disk/${name}`)));
  const join = (): Promise<Counters[]> =>
    Promise.all(
      names.map(async (name, i) => {
        const disk = disks[i] as SimDisk;
        const network = await nodes.start(name, { identitySeed: disk.identitySeed });
        const storage = factoryOf(disk.storage(nodes.world.env(name)));
        return network.groups.join("counter", { machine: Counter, expect: 3, storage });
      }),
    );
  const before = await join();
  for (let i = 1; i <= 10; i++) equal((await (before[i % 3] as Counters).execute({ add: 1 })).result, i);
  for (const [i, name] of names.entries()) {
    nodes.kill(name, { silent: true });
    disks[i]?.crash();
  }
  const [after] = await join();
  equal((await after?.execute({ add: 1 }, { timeoutMs: 30_000 }))?.result, 11);
});

scenario("a member waits while its custom store is full, and loses no acknowledged write", async (nodes) => {
  let isFull = false;
  const group = await joined(nodes, (env) =>
    factoryOf(memoryStorageFactory(env), (storage) => ({
      write: (change) => (isFull && change.entries !== undefined ? full() : storage.write(change)),
    })),
  );
  await group.execute({ add: 1 });
  isFull = true;
  await rejects(group.execute({ add: 10 }, { timeoutMs: 3_000 }), /storage-full|outcome-unknown/);
  await nodes.within(
    5_000,
    nodes.until(() => problemsOf(nodes).some((text) => text.startsWith("storage-full"))),
  );
  isFull = false;
  await nodes.within(
    5_000,
    nodes.until(() => problemsOf(nodes).length === 0),
  );
  const { result } = await group.execute({ add: 100 });
  ok(result === 101 || result === 111, `${result}`);
});

interface Fault {
  readonly name: string;
  readonly make: (inner: StorageFactory) => StorageFactory;
  /** The message in `status().problems`. */
  readonly problem: RegExp;
}

const openWith = (open: () => unknown): Fault["make"] => {
  return () => ({ isDurable: false, open: open as StorageFactory["open"] });
};
const FAULTS: readonly Fault[] = [
  {
    name: "throws as it opens",
    make: openWith(() => {
      throw new Error("no such table");
    }),
    problem: /^ended: .*`open` failed: no such table.*restart the node or call `join` again/,
  },
  {
    name: "rejects as it opens",
    make: openWith(() => Promise.reject(new Error("no such table"))),
    problem: /^ended: .*`open` failed: no such table/,
  },
  {
    name: "opens nothing",
    make: openWith(() => undefined),
    problem: /^ended: .*`open` must return an object, got undefined/,
  },
  {
    name: "opens something else",
    make: openWith(async () => ({ get: () => {}, put: () => {} })),
    problem: /^ended: .*`open` returned an object without `getRange`, `termAt`/,
  },
  {
    name: "has nonsense for a term",
    make: (inner) => factoryOf(inner, () => ({ hardState: { term: Number.NaN, votedFor: undefined } })),
    problem: /^ended: .*`hardState` lacks a valid `term` or `votedFor`/,
  },
  {
    name: "throws as its last entry is asked for",
    make: (inner) =>
      factoryOf(inner, () => ({
        get last(): never {
          throw new Error("no row");
        },
      })),
    problem: /^ended: .*`open` returned a value that cannot be read: no row/,
  },
  { name: "never opens", make: openWith(never), problem: /^waiting: .*is not responding to `open`: check whether/ },
  {
    name: "never writes",
    make: (inner) => factoryOf(inner, () => ({ write: never })),
    problem: /^waiting: .*is not responding to `write`/,
  },
  {
    name: "fails to write",
    make: (inner) => factoryOf(inner, () => ({ write: () => Promise.reject(new Error("connection lost")) })),
    problem: /^ended: .*`write` failed: connection lost/,
  },
  {
    name: "never closes",
    make: (inner) => factoryOf(inner, () => ({ close: never, write: () => Promise.reject(new Error("lost")) })),
    problem: /^ended: .*`write` failed: lost/,
  },
];

for (const { name, make, problem } of FAULTS) {
  scenario(
    `a store that ${name} is named as the problem, and each wait for its group ends`,
    async (nodes) => {
      const group = await joined(nodes, (env) => make(memoryStorageFactory(env)));
      const call = group.execute({ add: 1 }, { timeoutMs: 12_000 });
      await nodes.within(13_000, rejects(call, /(closed|group-offline|outcome-unknown)/), "the call");
      deepEqual(
        problemsOf(nodes).filter((text) => !problem.test(text)),
        [],
      );
      equal(problemsOf(nodes).length, 1);
      await nodes.within(20_000, group.close(), "the end");
      nodes.log.length = 0;
    },
    [1],
  );
}

scenario("a store that has lost entries stops its member, which would otherwise vote without them", async (nodes) => {
  const disk = new SimDisk("ada", nodes.world.random.fork("disk"));
  const start = async (change?: (storage: Storage) => Partial<Storage>): Promise<Counters> => {
    const network = await nodes.start("ada", { identitySeed: disk.identitySeed });
    const storage = factoryOf(disk.storage(nodes.world.env("ada")), change);
    return network.groups.join("counter", { machine: Counter, expect: 1, storage });
  };
  const group = await start();
  await group.execute({ add: 1 });
  await nodes.network("ada").close();
  const forgetful = await start((storage) => ({
    getRange: async (from, to) => (await storage.getRange(from, to)).slice(0, -1),
  }));
  match(
    String(await nodes.within(5_000, forgetful.closed)),
    /`getRange` returned \d+ entries for indexes \d+ to \d+, but the log has \d+/,
  );
  nodes.log.length = 0;
});

describe("options of a custom store", () => {
  const durable: StorageFactory = { isDurable: true, open: never };
  // This one opens, because `close` would wait for a store that does not respond.
  const volatile = factoryOf(memoryStorageFactory(realEnv()));
  const identity = Buffer.alloc(32, 7);
  const isOption =
    (option: string, message: RegExp) =>
    (error: unknown): boolean => {
      equal((error as MosaikError<"bad-option">).details.option, option);
      match((error as Error).message, message);
      return true;
    };

  it("a durable store requires a persistent identity", async () => {
    await using network = await Network.create("options", { logger: false });
    const join = (): unknown => network.groups.join("a", { expect: 1, storage: durable });
    throws(join, isOption("storage", /pass an `identity` or a `dataDir` to `Network.create`/));
  });

  it("`identity` yields the same peer id in each run, and cannot be combined with `dataDir`", async () => {
    const ids: string[] = [];
    for (let run = 0; run < 2; run++) {
      await using network = await Network.create("options", { identity, logger: false });
      ids.push(network.peerId);
    }
    equal(ids[0], ids[1]);
    const both = Network.create("options", { identity, dataDir: "/nonexistent", logger: false });
    await rejects(both, isOption("identity", /remove one of them/));
    const wrong = [Buffer.alloc(31), identity.toString("hex"), 7] as unknown as Uint8Array[];
    for (const one of wrong) {
      await rejects(Network.create("options", { identity: one, logger: false }), isOption("identity", /32 bytes/));
    }
  });

  it("rejects a `storage` option that is not a factory", async () => {
    await using network = await Network.create("options", { identity, logger: false });
    const join = (storage: unknown) => (): unknown =>
      network.groups.join("a", { expect: 1, storage: storage as StorageFactory });
    throws(join({}), isOption("storage", /the result of `logStorage` or `databaseStorage`, got an object/));
    throws(join(null), isOption("storage", /got null/));
    throws(
      join(() => durable),
      isOption("storage", /call it/),
    );
    throws(join({ open: never }), isOption("storage", /got an object/));
  });

  it("another factory for an open group is a conflict, the same one is not", async () => {
    await using network = await Network.create("options", { identity, logger: false });
    const join = (storage?: StorageFactory | "memory") =>
      network.groups.join("a", { expect: 1, ...(storage === undefined ? {} : { storage }) });
    join(volatile);
    join(volatile);
    for (const other of [{ ...volatile }, durable, "memory", undefined] as const) {
      throws(() => join(other), /definition-conflict/);
    }
  });
});
