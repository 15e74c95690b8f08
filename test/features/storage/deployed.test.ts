// A deployed node keeps a group in memory only if it is told to.
import { deepEqual, equal, match, rejects, throws } from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { Network, NoOp } from "../../../src/index.ts";
import { defineDatabase, openDatabase } from "../../../src/sqlite/index.ts";
import { Counter } from "../../support/groups/nodes.ts";
import { startMain } from "../cli/in-process.ts";
import { TOKEN } from "../cli/serve-kit.ts";

const OPTIONS = { expect: 1, logger: false } as const;
const Shop = defineDatabase("shop", { migrations: ["CREATE TABLE stock (item TEXT)"] });
const VOTE = ["vote", "shop", "--network", "shop", "--at", "127.0.0.1:1", "--listen", "127.0.0.1:0"];
const MISSING = {
  code: "bad-option",
  details: { option: "dataDir" },
  message: /group `shop` would lose its data.*MOSAIK_DATA_DIR.*MOSAIK_STORAGE=memory/,
};

function inProduction(t: TestContext, others: Readonly<Record<string, string>> = {}): void {
  for (const [name, value] of Object.entries({ NODE_ENV: "production", ...others })) {
    const before = process.env[name];
    process.env[name] = value;
    t.after(() => void (before === undefined ? delete process.env[name] : Reflect.set(process.env, name, before)));
  }
}

function folderOf(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), "mosaik-deployed-"));
  t.after(() => rmSync(folder, { recursive: true }));
  return folder;
}

test("without a choice, no kind of group with data can be joined", async (t) => {
  inProduction(t);
  for (const start of [Network.create, Network.fromEnv]) {
    await using network = await start("shop", OPTIONS);
    throws(() => network.groups.join("shop", { machine: Counter }), MISSING);
    throws(() => network.collections.join("shop"), MISSING);
    throws(() => network.collections.join("shop", { leadership: "never" }), MISSING);
    throws(() => openDatabase(network, Shop), MISSING);
    deepEqual(network.status().groups, []);
  }
});

test("a node in development must choose too if it does not use its MOSAIK_DATA_DIR", async (t) => {
  inProduction(t, { NODE_ENV: "development", MOSAIK_DATA_DIR: folderOf(t) });
  await using network = await Network.create("shop", OPTIONS);
  const ignored = { ...MISSING, message: /although MOSAIK_DATA_DIR is set.*`Network.fromEnv`/ };
  throws(() => network.collections.join("shop"), ignored);
  throws(() => openDatabase(network, Shop), ignored);
  await network.groups.join("reports").when.isLeader();
  await network.collections.join("cache", { storage: "memory" }).when.online();
  for (const start of [Network.fromEnv("shop", OPTIONS), Network.create("shop", { ...OPTIONS, storage: "memory" })]) {
    await using chosen = await start;
    await chosen.collections.join("shop").when.online();
  }
});

test("observers and groups that only elect a leader need no choice", async (t) => {
  inProduction(t);
  await using network = await Network.create("shop", OPTIONS);
  await network.groups.join("reports").when.isLeader();
  await network.groups.join("invoices", { machine: NoOp }).when.isLeader();
  equal(network.collections.join("shop", { leadership: "observer" }).state, "joining");
});

test("a group's own `storage` is a choice, which also holds for its further handles", async (t) => {
  inProduction(t);
  await using network = await Network.create("shop", OPTIONS);
  await network.collections.join("cache", { storage: "memory" }).when.online();
  equal(network.collections.join("cache").state, "online");
  await openDatabase(network, Shop, { storage: "memory" }).query("INSERT INTO stock VALUES ('tea')");
});

test("a database in memory leaves no files in a node's data directory", async (t) => {
  const dataDir = folderOf(t);
  await using network = await Network.create("shop", { ...OPTIONS, dataDir });
  const files = (): readonly string[] => readdirSync(dataDir, { recursive: true, encoding: "utf8" });
  const before = files();
  await openDatabase(network, Shop, { storage: "memory" }).query("INSERT INTO stock VALUES ('tea')");
  deepEqual(
    files().filter((path) => !before.includes(path) && !path.startsWith("voters")),
    [],
  );
});

test("the node's `storage` is a choice for all its groups", async (t) => {
  inProduction(t);
  await using network = await Network.create("shop", { ...OPTIONS, storage: "memory" });
  await network.collections.join("shop").when.online();
});

test("so is MOSAIK_STORAGE, but a `dataDir` in the code takes precedence", async (t) => {
  inProduction(t, { MOSAIK_STORAGE: "memory" });
  for (const start of [Network.create, Network.fromEnv]) {
    await using network = await start("shop", OPTIONS);
    await network.collections.join("shop").when.online();
    await using onDisk = await start("shop", { ...OPTIONS, dataDir: folderOf(t) });
    await onDisk.collections.join("shop", { storage: "file" }).when.online();
  }
});

for (const [variables, message] of [
  [{ MOSAIK_STORAGE: "disk" }, /^MOSAIK_STORAGE must be `memory`/],
  [{ MOSAIK_STORAGE: "memory", MOSAIK_DATA_DIR: "data" }, /^MOSAIK_STORAGE is `memory`, but MOSAIK_DATA_DIR is set/],
  [{ MOSAIK_DATADIR: "data" }, /^unknown variable `MOSAIK_DATADIR`/],
] as const) {
  test(`${JSON.stringify(variables)} starts neither a node nor a command`, async (t) => {
    const { ended, printed } = startMain(VOTE, variables, AbortSignal.abort());
    equal(await ended, 2);
    match(printed.stderr.replace("mosaik: ", ""), message);
    inProduction(t, variables);
    await rejects(Network.fromEnv("shop", OPTIONS), { code: "bad-option", message });
  });
}

test("`mosaik serve` and `mosaik vote` follow the same rule", async (t) => {
  inProduction(t);
  const serve = ["serve", "--http", "127.0.0.1:0", "--expect", "1", "shop"];
  for (const args of [[...serve, "map:stock"], [...serve, "database:shop"], VOTE]) {
    const run = async (flags: readonly string[], variables = {}): Promise<[number, string]> => {
      const tokens = { MOSAIK_SECRET: `${TOKEN}-2`, MOSAIK_HTTP_TOKEN: TOKEN, MOSAIK_SQL_TOKEN: TOKEN, ...variables };
      const { ended, printed } = startMain([...args, ...flags], tokens, AbortSignal.abort());
      return [await ended, printed.stderr];
    };
    const [code, stderr] = await run([]);
    equal(code, 2);
    match(stderr, MISSING.message);
    equal((await run([], { MOSAIK_STORAGE: "memory" }))[0], 0);
    equal((await run(["--data-dir", folderOf(t)], { MOSAIK_STORAGE: "memory" }))[0], 0);
  }
});
