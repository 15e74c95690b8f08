import { deepEqual, doesNotReject, equal, rejects, throws } from "node:assert/strict";
import { test } from "node:test";
import { type GroupCode, THIS_CODE } from "../../../../src/groups/index.ts";
import {
  defineClassMachine,
  defineMachine,
  type Group,
  type MosaikError,
  type StateSync,
} from "../../../../src/index.ts";
import { SimDisk } from "../../../../src/storage/index.ts";
import { checkHistory, checkMachine, localMachine, recordHistory } from "../../../../src/testing/index.ts";
import { type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { backUp, deployer, nodesThatLogged, repeat, restoring } from "../../../support/groups/redeploy.ts";
import { countsOf } from "../state-sync-kit.ts";
import { BUFFER, BYTES, filesParts, keyedFiles } from "./buffers-kit.ts";

const Shop = keyedFiles(defineMachine);
type Shops = Group<typeof Shop>;
const NAMES = ["ada", "bob", "cyd"];
const SETTLE_MS = 5_000;
const code: GroupCode = { ...THIS_CODE, settleMs: SETTLE_MS, compareEveryMs: 1_000 };
const FORMAT_2: GroupCode = { ...code, logFormat: 2 };

const formatIn = (nodes: Nodes, name: string): number | undefined =>
  (nodes.network(name).inspect().groups[0] as { agreed?: { format: number } }).agreed?.format;
const filesOf = (group: Shops, ...names: string[]) =>
  Promise.all(names.map(async (get) => (await group.query({ get })).result));
const fillLog = (group: Shops) => repeat(50, () => group.execute({ isBuffer: { bytes: BYTES } }));

scenario("a new group keeps a Buffer in inputs, results, rejections, queries and timers", async (nodes) => {
  const deploy = deployer(nodes, 3);
  const ada = await deploy("ada", Shop);
  // The group does not exist yet, so its format is unknown.
  const first = ada.execute({ put: ["first", BUFFER] });
  const [bob, cyd] = [await deploy("bob", Shop), await deploy("cyd", Shop)];
  deepEqual((await first).result, BUFFER);
  for (const group of [ada, bob, cyd]) {
    deepEqual((await group.execute({ put: ["plain", BYTES] })).result, BYTES);
    equal((await group.execute({ isBuffer: { bytes: BUFFER, more: new Set() } })).result, true);
    deepEqual((await group.execute({ put: ["keyed", BUFFER] }, { idempotencyKey: "a" })).result, BUFFER);
    await rejects(group.execute({ deny: BUFFER }, { idempotencyKey: "b" }), ({ details }: MosaikError) => {
      deepEqual(Reflect.get(details, "data"), BUFFER);
      return true;
    });
    deepEqual((await group.query({ echo: BUFFER })).result, [true, BUFFER]);
    for await (const { result } of group.subscribe({ echo: BUFFER })) {
      deepEqual(result, [true, BUFFER]);
      break;
    }
  }
  deepEqual((await bob.execute({ put: ["keyed", BYTES] }, { idempotencyKey: "a" })).result, BUFFER);
  await ada.execute({ later: "timer" });
  await nodes.sleep(1_000);
  for (const group of [ada, bob, cyd])
    deepEqual(await filesOf(group, "first", "timer", "plain"), [BUFFER, BUFFER, BYTES]);
});

for (const concurrentSnapshots of [false, true]) {
  const machine = defineMachine("shop", { ...filesParts, idempotency: { keepMs: 3_600_000 }, concurrentSnapshots });

  scenario(`snapshots and backups keep a Buffer, with concurrentSnapshots ${concurrentSnapshots}`, async (nodes) => {
    const deploy = deployer(nodes, 1);
    const start = async (...[name, options]: [string, Parameters<typeof deploy>[2]?]) =>
      (await deploy(name, machine, options)) as unknown as Shops;
    const ada = await start("ada");
    await ada.execute({ put: ["input", BUFFER] }, { idempotencyKey: "a" });
    await ada.executeMany([{ make: "made" }, { put: ["plain", BYTES] }]);
    await fillLog(ada);
    const backup = await backUp(ada);
    await start("dan", restoring("other", backup)).then((dan) => dan.when.online());
    const readers = [
      await start("ada"),
      await start("eve", { role: { leadership: "observer" } }),
      await start("dan", { ...restoring("other", backup), role: { expect: 1 } }),
    ];
    for (const group of readers) {
      deepEqual(await filesOf(group, "input", "made", "plain"), [BUFFER, BUFFER, BYTES]);
      deepEqual((await group.execute({ put: ["input", BUFFER] }, { idempotencyKey: "a" })).result, BUFFER);
    }
    equal(countsOf(nodes, "eve")["fetched"], 1);
  });
}

scenario(
  "every replica sees the class that was logged, before and after the switch, and in a replay",
  async (nodes) => {
    const deploy = deployer(nodes, 3);
    const groups = new Map<string, Shops>();
    const start = async (name: string, build = code) =>
      void groups.set(name, await deploy(name, Shop, { code: build }));
    for (const name of NAMES) await start(name, name === "cyd" ? FORMAT_2 : code);
    const ada = groups.get("ada") as Shops;
    await ada.execute({ make: "made" });
    await ada.execute({ later: "timer" });
    deepEqual((await ada.execute({ put: ["keyed", BUFFER] }, { idempotencyKey: "a" })).result, BYTES);
    await fillLog(ada);
    await nodes.sleep(2 * SETTLE_MS);
    equal(formatIn(nodes, "ada"), 2);

    // From its snapshot, only this member has a `Uint8Array` for "made".
    await start("cyd");
    const told = new Map<string, Uint8Array>([["timer", BYTES]]);
    const put = async (group: Shops, name: string) =>
      void told.set(name, (await group.execute({ put: [name, BUFFER] })).result);
    const calls: Promise<void>[] = [];
    while (formatIn(nodes, "cyd") !== 3 && calls.length < 200) {
      for (const group of groups.values()) calls.push(put(group, `file ${calls.length}`));
      await nodes.sleep(250);
    }
    await Promise.all(calls);
    for (const [name, group] of groups) await put(group, name);
    deepEqual([told.get("file 0"), ...NAMES.map((name) => told.get(name))], [BYTES, BUFFER, BUFFER, BUFFER]);
    deepEqual((await ada.execute({ put: ["keyed", BUFFER] }, { idempotencyKey: "a" })).result, BYTES);

    for (const restarted of [[], NAMES]) {
      for (const name of restarted) await start(name);
      await nodes.sleep(3_000);
      for (const group of groups.values()) deepEqual(await filesOf(group, ...told.keys()), [...told.values()]);
    }
    deepEqual(nodesThatLogged(nodes, /replicas differ|gave a different/), []);
  },
);

scenario("the format waits for a longer `versionDelayMs`, and its switch is logged", async (nodes) => {
  const deploy = deployer(nodes, 1);
  const role = { expect: 1, tuning: { versionDelayMs: 10 * SETTLE_MS } };
  await (await deploy("ada", Shop, { code: FORMAT_2 })).execute({ make: "made" });
  await deploy("ada", Shop, { code, role });
  await nodes.sleep(9 * SETTLE_MS);
  equal(formatIn(nodes, "ada"), 2);
  await nodes.sleep(120_000);
  equal(formatIn(nodes, "ada"), 3);
  deepEqual(nodesThatLogged(nodes, /switched to log format 3, so mosaik can no longer be rolled back/), ["ada"]);
});

scenario("a command that waits for the group loses its markers, but none of its bytes", async (nodes) => {
  const deploy = deployer(nodes, 2);
  const bytes = Buffer.from("hi");
  const put = (await deploy("ada", Shop)).execute({ put: ["first", bytes] });
  bytes.fill(0);
  const bob = await deploy("bob", Shop, { code: FORMAT_2 });
  await doesNotReject(put);
  deepEqual([(await put).result, ...(await filesOf(bob, "first"))], [BYTES, BYTES]);
});

class Blobs {
  all: Uint8Array[] = [];
  apply(bytes: Uint8Array): void {
    this.all.push(bytes);
  }
  query(_: "all"): Uint8Array[] {
    return this.all;
  }
  snapshot(): Iterable<Uint8Array> {
    return this.all;
  }
  restore(chunks: Iterable<unknown>): void {
    this.all = [...chunks] as Uint8Array[];
  }
}

class SyncedBlobs extends Blobs {
  stateSync(): StateSync<Blobs, { all: () => Uint8Array[] }> {
    return {
      provider: (blobs) => ({ all: () => blobs.all }),
      session: async (blobs, { ask }) => blobs.restore(await ask("all")),
    };
  }
}

scenario("a class gets a Buffer back from its snapshot, and from its custom sync", async (nodes) => {
  const machine = defineClassMachine("shop", () => new SyncedBlobs(), { commands: "unnamed" });
  const deploy = deployer(nodes, 1);
  const ada = await deploy("ada", machine);
  await ada.execute(BYTES);
  await repeat(50, () => ada.execute(BUFFER));
  const eve = await deploy("eve", machine, { role: { leadership: "observer" } });
  deepEqual((await eve.query("all")).result, [BYTES, ...Array(50).fill(BUFFER)]);
  equal(countsOf(nodes, "eve")["synced"], 1);
});

scenario("a custom codec keeps a group at format 2, but can follow the default one", async (nodes) => {
  const codec = { name: "raw", encode: (bytes: Uint8Array) => bytes, decode: (bytes: Uint8Array) => bytes };
  const define = (options: object) =>
    defineClassMachine("shop", () => new Blobs(), { commands: "unnamed", ...options });
  const deploy = deployer(nodes, 1);
  await (await deploy("ada", define({ codec }), { code })).execute(BUFFER);
  await nodes.sleep(2 * SETTLE_MS);
  equal(formatIn(nodes, "ada"), 2);

  const other = { code, network: "other", bootstrap: [] };
  await (await deploy("bob", define({}), other)).execute(BUFFER);
  const bob = await deploy("bob", define({ codec, previousCodecs: ["default"] }), other);
  deepEqual((await bob.query("all")).result, [BUFFER]);
});

scenario("collections stay at format 2", async (nodes) => {
  const disk = new SimDisk("ada", nodes.world.random.fork("ada"));
  await (await nodes.start("ada", { code, disk })).collections.join("shop", { expect: 1 }).when.online();
  await nodes.sleep(2 * SETTLE_MS);
  equal(formatIn(nodes, "ada"), 2);
});

test("localMachine keeps a Buffer as a new group does", () => {
  const shop = localMachine(Shop);
  deepEqual(shop.execute({ put: ["input", BUFFER] }, { idempotencyKey: "a" }), BUFFER);
  throws(() => shop.execute({ deny: BUFFER }), { data: BUFFER });
  for (const command of [{ make: "made" }, { later: "timer" }]) shop.execute(command);
  shop.execute({ put: ["plain", BYTES] });
  shop.advance(100);
  shop.restart();
  const files = ["input", "made", "timer", "plain"].map((get) => shop.query({ get }));
  deepEqual(files, [BUFFER, BUFFER, BUFFER, BYTES]);
  deepEqual(shop.execute({ put: ["input", BYTES] }, { idempotencyKey: "a" }), BUFFER);
});

test("recordings and checks replay a Buffer as a Buffer", () => {
  const machine = defineMachine("shop", {
    state: () => ({ last: Buffer.alloc(0) }),
    onTimer: () => ({ swap: BUFFER }),
    commands: {
      swap(state, bytes: Buffer<ArrayBuffer>) {
        const text = state.last.toString("base64");
        state.last = bytes;
        return text;
      },
    },
    queries: { text: (_, bytes: Buffer) => bytes.toString("base64") },
  });
  const options = { runs: 20, commands: () => ({ swap: BUFFER }), queries: () => ({ text: BUFFER }) };
  checkMachine(machine, options);
  checkHistory(machine, recordHistory(machine, options));
});
