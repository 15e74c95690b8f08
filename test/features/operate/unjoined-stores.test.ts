// Closed groups of every kind, in a real data directory.
import { deepEqual, equal, match, rejects } from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { idOfName } from "../../../src/identity/index.ts";
import { defineMap, Network } from "../../../src/index.ts";
import { defineDatabase, openDatabase } from "../../../src/sqlite/index.ts";
import { Counter } from "../../support/groups/nodes.ts";
import { runMain } from "../cli/in-process.ts";

const Stock = defineMap<string, number>("stock");
const Orders = defineDatabase("orders", { migrations: ["CREATE TABLE orders (id INTEGER)"] });

async function start(t: TestContext): Promise<{ network: Network; dataDir: string }> {
  const dataDir = mkdtempSync(join(tmpdir(), "mosaik-unjoined-"));
  const network = await Network.create("shop", { dataDir, expect: 1, listen: "127.0.0.1:0", logger: false });
  t.after(async () => {
    await network.close();
    rmSync(dataDir, { recursive: true, force: true });
  });
  return { network, dataDir };
}

const problemsOf = (network: Network): string =>
  network
    .status()
    .problems.map(({ message }) => message)
    .join();

test("closed collections and databases are reported, and start empty after they were erased", async (t) => {
  const { network, dataDir } = await start(t);
  const [group, db] = [network.collections.join("stock"), openDatabase(network, Orders)];
  await Promise.all([group.collection(Stock).set("pears", 3), db.query("INSERT INTO orders VALUES (1)")]);
  await rejects(network.groups.discard("orders"), { code: "group-open" });
  await group.close();
  match(problemsOf(network), /has 1 group on disk/);
  await db.close();
  match(problemsOf(network), /has 2 groups on disk/);

  for (const name of ["stock", "orders"]) equal(await network.groups.discard(name, { erase: true }), true);
  equal(problemsOf(network), "");
  deepEqual(
    ["groups", "databases", "aside"].flatMap((folder) => readdirSync(join(dataDir, folder))),
    [],
  );
  deepEqual((await openDatabase(network, Orders).query("SELECT * FROM orders")).rows, []);
});

test("a restarted node finds its stores, and ignores other files next to them", async (t) => {
  const { network, dataDir } = await start(t);
  await network.groups.join("room", { machine: Counter }).execute({ add: 1 });
  await network.close();
  writeFileSync(join(dataDir, "groups", ".DS_Store"), "");
  const restarted = await Network.create("shop", { dataDir, listen: "127.0.0.1:0", logger: false });
  const { stdout } = await runMain(["leave", "--json", "--data-dir", dataDir]).finally(restarted.close);
  deepEqual(JSON.parse(stdout).unjoinedStores, [idOfName(network.id, "room")]);
});

test("`mosaik leave` mentions the groups that it cannot leave because they are closed", async (t) => {
  const { network, dataDir } = await start(t);
  const room = network.groups.join("room", { machine: Counter });
  await room.execute({ add: 1 });
  await room.close();
  const args = ["leave", "--yes", "shop", "--data-dir", dataDir];
  const { exitCode, stderr } = await runMain(args);
  equal(exitCode, 0);
  match(stderr, /has 1 group on disk that it has not joined \(\w{10}\).* does not leave them/);
  equal(JSON.parse((await runMain([...args, "--json"])).stdout).unjoinedStores.length, 1);
});
