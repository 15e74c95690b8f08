// Continuous backups of a real node with an outbox, and `restore --if-empty`.
import { deepEqual, equal, match, notEqual, ok } from "node:assert/strict";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { after, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { openDestination } from "../../../src/backup/destination/open-destination.ts";
import type { BackupSource } from "../../../src/backup/save/source.ts";
import { SeriesWriter } from "../../../src/backup/series/series-writer.ts";
import { localSource } from "../../../src/cli/backup/local-source.ts";
import { withNetworkSource } from "../../../src/cli/backup/network-source.ts";
import { Settings } from "../../../src/cli/settings.ts";
import { defineQueue, Network } from "../../../src/index.ts";
import { defineDatabase, openDatabase, openOutbox } from "../../../src/sqlite/index.ts";
import { Output } from "../../../src/terminal/text/index.ts";
import { freePorts } from "../../support/children.ts";
import { callOf, run } from "./series-kit.ts";

const Orders = defineDatabase("orders", { migrations: ["CREATE TABLE orders (item TEXT)"] });
const Mail = defineQueue<string>("mail");
const home = mkdtempSync(join(tmpdir(), "mosaik-series-"));
const networks: Network[] = [];
const newFolder = (): string => mkdtempSync(join(home, "f"));
after(async () => {
  for (const network of networks) await network.close();
  rmSync(home, { recursive: true, force: true });
});

async function start(dataDir = newFolder()) {
  const at = `127.0.0.1:${(await freePorts(1))[0]}`;
  const network = await Network.create("shop", { dataDir, expect: 1, listen: at });
  networks.push(network);
  const db = openDatabase(network, Orders);
  const jobs = network.collections.join("jobs");
  const outbox = openOutbox(db, jobs, Mail);
  await network.when.ready();
  const order = async (item: string): Promise<void> => {
    await db.transaction(async (tx) => {
      await tx.query("INSERT INTO orders VALUES (?)", [item]);
      await outbox.add(tx, item);
    });
    while ((await db.query("SELECT 1 FROM mosaik_outbox")).rows.length > 0) await sleep(10);
  };
  const metric = (name: string): number =>
    Number(new RegExp(`^mosaik_group_backup_${name}_seconds.*"orders".* (.*)$`, "m").exec(network.metrics())?.[1]);
  return { dataDir, at, db, order, metric };
}

const restoreIfEmpty = (source: string, dataDir: string, expect = "1") =>
  run(["restore", "--all", source, "--if-empty", "--yes", "shop"], { MOSAIK_DATA_DIR: dataDir, MOSAIK_EXPECT: expect });

it("a service with a new volume starts from the latest point, even if the restore was interrupted", async () => {
  const shop = await start();
  const series = join(newFolder(), "new");
  const backup = ["backup", "--all", series, "--data-dir", shop.dataDir];
  await shop.order("tea");
  match((await run([...backup, "--keep-days", "1"])).text, /^stored a full backup/);
  ok(shop.metric("timestamp") > 0 && Number.isNaN(shop.metric("interval")));
  await shop.order("cake");
  const continuous = await run([...backup, "--every", "2m"], {}, () => true);
  match(continuous.text, /^stored an increment[^\n]*\n$/);
  deepEqual([continuous.exitCode, shop.metric("interval")], [0, 120]);

  match((await run(["restore", "--all", series])).text, /has 2 backups, from .* to .*the backup is complete/s);
  const plain = newFolder();
  await run(["restore", "--all", series, "--into", plain]);
  match((await restoreIfEmpty(plain, newFolder())).text, /restores these groups/);
  equal((await run(["restore", "--all", series, "--yes", "blog", "--data-dir", newFolder()])).exitCode, 2);

  const dataDir = newFolder();
  equal((await restoreIfEmpty(series, dataDir)).exitCode, 0);
  match((await restoreIfEmpty(series, dataDir)).text, /already has a backup to restore/);
  rmSync(join(dataDir, "restore/orders"));
  writeFileSync(join(dataDir, "unfinished-restore"), "");
  const foreign = await restoreIfEmpty(series, dataDir);
  deepEqual([foreign.exitCode, foreign.text.includes("was interrupted")], [1, true]);
  writeFileSync(join(dataDir, "unfinished-restore"), "--if-empty\n");
  equal((await restoreIfEmpty(newFolder(), dataDir)).exitCode, 1);
  equal((await restoreIfEmpty(series, dataDir)).exitCode, 0);
  const { db } = await start(dataDir);
  deepEqual(
    (await db.query("SELECT item FROM orders")).rows.map(({ item }) => item),
    ["tea", "cake"],
  );
  match((await restoreIfEmpty(join(home, "missing"), dataDir, "")).text, /already has data/);
});

it("an idle service stores nothing, over its socket and over the network", async () => {
  const shop = await start();
  const output = new Output(false, process);
  const call = {
    ...callOf(),
    output,
    settings: new Settings({ "data-dir": shop.dataDir, at: shop.at, network: "shop" }, {}),
  };
  for (const isLocal of [true, false]) {
    const destination = openDestination(newFolder(), {}, call.signals.asked);
    const intervalMs = isLocal ? 5_000 : 9_000;
    const writer = new SeriesWriter({ destination, except: [], keepDays: 7, intervalMs, output, nowMs: Date.now });
    const add = async (source: BackupSource) => {
      const { point } = await writer.addPoint(source);
      await source.complete(["orders", "jobs"]);
      return point?.pages.map((pages) => pages !== null);
    };
    const round = () => (isLocal ? add(localSource(call)) : withNetworkSource(call, undefined, add));
    await round();
    await shop.order("tea");
    // The end of the pause is the last write.
    deepEqual([await round(), await round(), await round()], [[true, true], [true, false], undefined]);
    equal(shop.metric("interval"), intervalMs / 1_000);
  }
});

it("two services in one series both report the conflict, over the socket and over the network", async () => {
  const [live, staging, series, plain] = [await start(), await start(), newFolder(), newFolder()];
  const [local, remote] = [`--data-dir=${live.dataDir}`, `--at=${staging.at}`];
  const reports = [];
  for (const node of [local, remote, local, remote]) {
    const { text } = await run(["backup", "--all", series, "--keep-days=1", "--network=shop", node]);
    const { metric } = node === local ? live : staging;
    reports.push([text.includes("different data"), metric("conflict_timestamp") === metric("timestamp")].join());
  }
  deepEqual(reports, ["false,false", "false,false", "true,true", "true,true"]);
  const { exitCode, text } = await restoreIfEmpty(series, newFolder());
  deepEqual([exitCode, text.includes(`; ${hostname()}, last at`)], [1, true], text);
  await run(["backup", "--all", plain, local]);
  match(readFileSync(join(plain, "manifest.json"), "utf8"), /"incarnation": "[0-9a-f]{64}"/);
});

it("a destination that fails leaves the time of the last backup alone, but reports the interval", async () => {
  const shop = await start();
  const series = newFolder();
  writeFileSync(join(series, "2027-01-05T14-00-00.000Z-00000000-00000000.json"), '{"version":2}');
  const { text } = await run(["backup", "--all", series, "--every", "1m", "--data-dir", shop.dataDir], {}, () => true);
  match(text, /will be tried again.*newer version/);
  deepEqual([shop.metric("timestamp"), shop.metric("interval")], [0, 60]);
});

it("`--if-empty` lets a service start empty only if it grows, or surely has no backup", async () => {
  const [dataDir, empty, rotated, unfinished] = [newFolder(), newFolder(), newFolder(), newFolder()];
  const missing = join(home, "missing");
  const first = await restoreIfEmpty(empty, dataDir);
  deepEqual([first.exitCode, first.text.includes(`${empty} has no backup`)], [0, true]);
  const growing = await restoreIfEmpty(missing, dataDir, "3");
  deepEqual([growing.exitCode, growing.text.includes("MOSAIK_EXPECT is 3")], [0, true]);
  equal((await restoreIfEmpty(empty, dataDir, "")).exitCode, 2);
  mkdirSync(join(rotated, "2027-01-05T14-00-00.000Z"));
  writeFileSync(join(unfinished, "2027-01-05T14-00-00.000Z-00000000-00000000.0.pages"), "");
  for (const source of [missing, rotated, unfinished])
    notEqual((await restoreIfEmpty(source, dataDir)).exitCode, 0, source);
  equal(existsSync(join(dataDir, "restore")), false);
});

it("a backup command that waits for the service does not make a missing destination look empty", async () => {
  const [dataDir, series] = [newFolder(), join(newFolder(), "unmounted")];
  const { text } = await run(["backup", "--all", series, "--every", "1m", "--data-dir", dataDir], {}, () => true);
  match(text, /will be tried again/);
  equal((await restoreIfEmpty(series, dataDir)).exitCode, 1);
});

it("`--if-empty` creates a missing data directory as the service would, even as root", async () => {
  const [shop, series] = [await start(), newFolder()];
  await shop.order("tea");
  await run(["backup", "--all", series, "--keep-days", "1", "--data-dir", shop.dataDir]);
  const dataDir = join(newFolder(), "shop", "data");
  match((await restoreIfEmpty(series, dataDir)).text, /restores these groups/);
  equal((await (await start(dataDir)).db.query("SELECT item FROM orders")).rows.length, 1);
});

it("SIGTERM right after a backup causes no warning", async () => {
  const { dataDir } = await start();
  for (const what of ["--all", "orders"]) {
    const { text, exitCode } = await run(
      ["backup", what, join(newFolder(), "new"), "--data-dir", dataDir],
      {},
      () => true,
    );
    deepEqual([exitCode, text.includes("mosaik:")], [0, false], text);
  }
});

it("warns once of a name in `--except` that is no group", async () => {
  const shop = await start();
  for (const node of [`--data-dir=${shop.dataDir}`, `--at=${shop.at}`]) {
    const args = ["backup", "--all", newFolder(), node, "--every=1s", "--except=jobs", "--except=jbos"];
    let written: Promise<void> | undefined;
    const { text } = await run(args, { MOSAIK_NETWORK: "shop" }, (output) => {
      if (output.includes("a full backup")) written ??= shop.order("tea");
      return output.includes("an increment");
    });
    await written;
    deepEqual(text.match(/`--except` names `\w+`/g), ["`--except` names `jbos`"], node);
  }
});
