// `mosaik backup --all` as a process, against a service that takes orders.
import { deepEqual, equal, match } from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { parseManifest } from "../../../src/backup/save/manifest.ts";
import { defineList, defineQueue, Network } from "../../../src/index.ts";
import { defineDatabase, openDatabase, openOutbox } from "../../../src/sqlite/index.ts";
import { mosaik } from "../cli/mosaik.ts";
import { column } from "../sqlite/kit.ts";

const Stock = defineDatabase("stock", { migrations: ["CREATE TABLE orders (id INTEGER PRIMARY KEY)"] });
const Shipments = defineQueue<number>("shipments");
const Shipped = defineList<number>("shipped");
const home = mkdtempSync(join(tmpdir(), "mosaik-backup-all-"));
const networks: Network[] = [];
after(async () => {
  await Promise.all(networks.map((network) => network.close()));
  rmSync(home, { recursive: true, force: true });
});

async function start(name: string, from: Record<string, Uint8Array[]> = {}) {
  const network = await Network.create("shop", { dataDir: join(home, name), listen: "127.0.0.1:0", logger: false });
  networks.push(network);
  const db = openDatabase(network, Stock, { expect: 1, from: from["stock"] });
  const group = network.collections.join("shipping", { expect: 1, from: from["shipping"] });
  const outbox = openOutbox(db, group, Shipments);
  await Promise.all([db.when.online(), group.when.online()]);
  return {
    db,
    group,
    order: (id: number) => db.batch([["INSERT INTO orders VALUES (?)", [id]], outbox.statementOf(id)]),
  };
}

it("saves all groups under steady orders, so that each restored order has one job", async () => {
  const live = await start("live");
  let isOver = false;
  const load = (async () => {
    for (let id = 1; !isOver; id++) await live.order(id).then(() => sleep(5));
  })();
  const parent = join(home, "backups");
  const args = ["backup", "--all", parent, "--keep", "2", "--json", "--data-dir", join(home, "live")];
  const { exitCode, stdout, stderr } = await mosaik(args);
  isOver = true;
  await load;
  deepEqual([exitCode, stderr], [0, ""]);
  const { folder } = JSON.parse(stdout);
  deepEqual(readdirSync(folder).sort(), ["manifest.json", "shipping.backup", "stock.sqlite"]);
  const { network, groups } = parseManifest(readFileSync(join(folder, "manifest.json"), "utf8"));
  equal(network, "shop");
  const from: Record<string, Uint8Array[]> = {};
  for (const { name, file, bytes, sha256 } of groups) {
    const content = readFileSync(join(folder, file));
    deepEqual([content.length, createHash("sha256").update(content).digest("hex")], [bytes, sha256]);
    from[name] = [content];
  }
  const { db, group, order } = await start("restored", from);
  const shipped = group.collection(Shipped);
  group.collection(Shipments).work(({ value }) => shipped.push(value).then(() => {}));
  const last = 1_000_000;
  await order(last);
  await group.when.matches(() => [...shipped].includes(last));
  deepEqual([...shipped], await column(db, "SELECT id FROM orders ORDER BY id"));
});

it("rejects wrong arguments before it looks for a node", async () => {
  for (const [args, message] of [
    [[], /GROUP is missing/],
    [["--all", "-"], /takes one folder/],
    [["--all", home, "--keep", "0"], /at least 1/],
    [["stock", "--except", "carts"], /requires `--all`/],
    [["--all", home, "--except", ""], /is empty/],
    [["stock", "--keep", "1"], /requires `--all`/],
  ] as const) {
    const { exitCode, stderr } = await mosaik(["backup", ...args, "--data-dir", home]);
    equal(exitCode, 2);
    match(stderr, message);
  }
});
