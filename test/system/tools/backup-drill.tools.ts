// Continuous backups of one process to a real S3 server, through crashes, a lost volume, a wrong DELETE and a change of hosts.
import { deepEqual, equal, match, notEqual, ok } from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomBytes, randomUUID } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { manifestName, pointIdOf, startMsOf } from "../../../src/backup/series/names.ts";
import { decodePoint, SeriesDamage, type SeriesPoint } from "../../../src/backup/series/point.ts";
import { type Ended, endOf } from "../../support/children.ts";
import { Child } from "../../support/launcher.ts";
import { program } from "../../support/program.ts";
import { FIRST_SEED } from "../../support/seeds.ts";
import { FuzzRandom } from "../fuzz/fuzz-random.ts";
import type { ShopRequest } from "./backup-shop.ts";
import { S3Server } from "./s3-server.ts";

const CLI = program("src/cli/index.ts");
const SHOP = program("test/system/tools/backup-shop.ts");
const DESTINATION = "s3://bucket/shop";
const WAIT_LIMIT_MS = 90_000;
const KILLS_EACH = 2;

class Deployment {
  readonly root = mkdtempSync(join(tmpdir(), "mosaik-drill-"));
  readonly store: S3Server;
  /** The time at which each order was acknowledged. */
  readonly acknowledged = new Map<string, number>();
  shop: Child | undefined;
  backup: Child | undefined;
  readonly #volume = join(this.root, "data");
  readonly #charges = join(this.root, "charges");
  readonly #secret = randomBytes(32).toString("hex");

  /** @param store - that of a different host */
  constructor(store?: S3Server) {
    this.store = store ?? new S3Server(this.root);
  }

  get backupLog(): string {
    return readFileSync(join(this.root, "backup.log"), "utf8");
  }

  get #env(): NodeJS.ProcessEnv {
    return {
      ...process.env,
      AWS_SESSION_TOKEN: "",
      AWS_REGION: "",
      ...this.store.env,
      TMPDIR: this.root,
      MOSAIK_NETWORK: "shop",
      MOSAIK_LISTEN: "127.0.0.1:0",
      MOSAIK_EXPECT: "1",
      MOSAIK_SECRET: this.#secret,
      MOSAIK_DATA_DIR: this.#volume,
    };
  }

  replaceVolume(): void {
    rmSync(this.#volume, { recursive: true, force: true });
    mkdirSync(this.#volume);
  }

  restore(...flags: string[]): Promise<Ended> {
    const args = [...CLI.options, CLI.path, "restore", "--all", DESTINATION, ...flags, "--yes", "shop"];
    return endOf(spawn(process.execPath, args, { env: this.#env, timeout: WAIT_LIMIT_MS, killSignal: "SIGKILL" }));
  }

  /** Runs the entry point that the guide recommends. @returns the warnings of the restore */
  async startShop(): Promise<string> {
    const { exitCode, stderr } = await this.restore("--if-empty");
    equal(exitCode, 0, stderr);
    const output = { file: join(this.root, "shop.log") };
    const shop = Child.node("the shop", [...SHOP.options, SHOP.path, this.#charges], { env: this.#env, output });
    await shop.message("ready", WAIT_LIMIT_MS);
    this.shop = shop;
    return stderr;
  }

  startBackup(every = "1s"): void {
    const args = [...CLI.options, CLI.path, "backup", "--all", DESTINATION, "--every", every];
    const output = { file: join(this.root, "backup.log") };
    this.backup = new Child("the backup", process.execPath, args, { env: this.#env, output });
  }

  async stopBackup(): Promise<void> {
    this.backup?.signal("SIGTERM");
    ok(await this.backup?.endsWithin(WAIT_LIMIT_MS), "the backup command must stop on SIGTERM");
  }

  call<T>(request: ShopRequest): Promise<T> {
    return (this.shop as Child).call(request, WAIT_LIMIT_MS);
  }

  async orderIds(condition = "true"): Promise<string[]> {
    const rows = await this.call<{ id: string }[]>({ sql: `SELECT id FROM orders WHERE ${condition} ORDER BY id` });
    return rows.map(({ id }) => id);
  }

  async whileOrdering(work: () => Promise<void>): Promise<void> {
    let isOpen = true;
    const customer = (async () => {
      for (; isOpen; await sleep(20)) {
        const order = randomUUID();
        await this.call({ order }).then(
          () => this.acknowledged.set(order, Date.now()),
          () => undefined,
        );
      }
    })();
    await work().finally(() => {
      isOpen = false;
      return customer;
    });
  }

  charges(): (readonly [order: string, key: string])[] {
    return readFileSync(this.#charges, "utf8")
      .trim()
      .split("\n")
      .map((line) => line.split(" ") as [string, string]);
  }

  /** The backups with both groups, oldest first. They are read from the server's disk, so that a bug in the client cannot hide one. */
  points(): SeriesPoint[] {
    const folder = join(this.store.bucketFolder, "shop");
    return (existsSync(folder) ? readdirSync(folder) : []).sort().flatMap((name) => {
      const id = pointIdOf(name);
      if (id === undefined || name !== manifestName(id)) return [];
      try {
        const point = decodePoint(id, readFileSync(join(folder, name)));
        return point.backup.groups.length === 2 ? [point] : [];
      } catch (error) {
        // rclone writes in place, and removes a failed upload.
        if (error instanceof SeriesDamage || (error as NodeJS.ErrnoException).code === "ENOENT") return [];
        throw error;
      }
    });
  }

  /** Waits for a backup that began after this call. Needs orders, because a round without changes stores nothing. */
  async nextBackup(): Promise<void> {
    const sinceMs = Date.now();
    await this.until("a new backup", () => {
      ok(this.backup?.isAlive, `the backup command has exited: see the logs in ${this.root}`);
      return this.points().some(({ id }) => startMsOf(id) > sinceMs);
    });
  }

  async until(what: string, isTrue: () => boolean | Promise<boolean>): Promise<void> {
    for (const deadline = Date.now() + WAIT_LIMIT_MS; !(await isTrue()); await sleep(200))
      ok(Date.now() < deadline, `timed out waiting for ${what}: see the logs in ${this.root}`);
  }

  async kill(): Promise<void> {
    await Promise.all([this.backup?.kill(), this.shop?.kill(), this.store.kill()]);
  }
}

async function killAtRandom(site: Deployment, random: FuzzRandom): Promise<void> {
  const restarts = { backup: () => site.startBackup(), shop: () => site.startShop(), store: () => site.store.start() };
  const victims = Array.from({ length: KILLS_EACH }, () => ["backup", "shop", "store"] as const).flat();
  while (victims.length > 0) {
    const [victim = "backup"] = victims.splice(random.below(victims.length), 1);
    await sleep(random.below(1_200));
    await site[victim]?.kill();
    await sleep(random.below(1_500));
    await restarts[victim]();
    await site.nextBackup();
  }
}

async function recoverFromLostVolume(site: Deployment): Promise<string> {
  site.replaceVolume();
  notEqual((await site.restore("--if-empty")).exitCode, 0, "the shop must not start empty while the store is down");
  const points = site.points();
  const beganMs = Math.max(...points.map(({ id }) => startMsOf(id)));
  const promised = [...site.acknowledged].filter(([, atMs]) => atMs < beganMs).map(([order]) => order);
  const earlierCharges = site.charges();
  await site.store.start();
  await site.startShop();

  const restored = new Set(await site.orderIds());
  ok(promised.length > 0 && points.some(({ base }) => base !== null), "the drill needs orders and increments");
  deepEqual(
    promised.filter((order) => !restored.has(order)),
    [],
    "acknowledged orders are missing",
  );
  await site.until("the job of every order", async () => (await site.orderIds("paid = 0")).length === 0);
  const chargedEarlier = new Map(earlierCharges);
  const repeated = site
    .charges()
    .slice(earlierCharges.length)
    .filter(([order]) => chargedEarlier.has(order));
  ok(repeated.length > 0, "the drill needs jobs that run both before and after the restore");
  return `${points.length} backups, ${promised.length} orders promised, ${restored.size} restored, ${repeated.length} jobs repeated`;
}

async function undoWrongDelete(site: Deployment): Promise<void> {
  site.startBackup();
  await site.call({ order: "before-the-mistake" });
  const expected = await site.orderIds();
  let before = "";
  await site.whileOrdering(async () => {
    await site.nextBackup();
    before = new Date().toISOString();
    await site.call({ sql: "DELETE FROM orders" });
    await site.call({ order: "after-the-mistake" });
    await site.nextBackup();
  });
  await site.stopBackup();
  await site.shop?.kill();

  const { exitCode, stderr } = await site.restore("--before", before);
  equal(exitCode, 0, stderr);
  await site.startShop();
  const restored = new Set(await site.orderIds());
  deepEqual(
    expected.filter((order) => !restored.has(order)),
    [],
    "deleted orders are still missing",
  );
  ok(!restored.has("after-the-mistake"));
}

test("backups in a bucket survive crashes, replace a lost volume, and undo a wrong DELETE", async (t) => {
  const random = new FuzzRandom(FIRST_SEED);
  const site = new Deployment();
  t.after(() => site.kill());
  await site.store.start();
  site.replaceVolume();
  match(await site.startShop(), /s3:\/\/bucket\/shop/, "the first start warns that there is no backup");
  site.startBackup();
  await site.whileOrdering(async () => {
    await site.nextBackup();
    await killAtRandom(site, random);
    await sleep(random.below(1_200));
    await site.backup?.kill();
    // The messages in the last backup's outbox get their first run now, and their second after the restore.
    await site.call({ order: "last" });
    await site.until("the last order's job", () => site.charges().some(([order]) => order === "last"));
    await site.kill();
  });
  t.diagnostic(await recoverFromLostVolume(site));
  await undoWrongDelete(site);
  await site.kill();

  const keys = new Map(site.charges());
  deepEqual(
    site.charges().filter(([order, key]) => keys.get(order) !== key),
    [],
    "a job had two idempotency keys",
  );
  equal(new Set(keys.values()).size, keys.size, "two orders share an idempotency key");
  rmSync(site.root, { recursive: true, force: true });
});

async function moveAsPlanned(old: Deployment, current: Deployment): Promise<void> {
  await old.startShop();
  // With this interval, only the backup at SIGTERM can have the later orders.
  old.startBackup("1h");
  await old.whileOrdering(async () => {
    await old.nextBackup();
    await old.call({ order: "after-the-first-backup" });
  });
  await old.stopBackup();
  await old.shop?.kill();
  await current.startShop();
  deepEqual(await current.orderIds(), [...old.acknowledged.keys(), "after-the-first-backup"].sort());
  await current.until("the job of every order", async () => (await current.orderIds("paid = 0")).length === 0);
}

async function bootOldHost(old: Deployment, current: Deployment): Promise<void> {
  await current.call({ order: "after-the-move" });
  const expected = await current.orderIds();
  current.startBackup();
  await current.nextBackup();
  await old.startShop();
  await old.call({ order: "on-the-old-host" });
  const warns = ({ backupLog }: Deployment): boolean => backupLog.includes("services with different data");
  ok(!warns(current), "a move is no conflict");
  old.startBackup();
  await old.until("a warning on both hosts", () => warns(old) && warns(current));
  await Promise.all([current.backup?.kill(), current.shop?.kill()]);
  await old.whileOrdering(() => old.nextBackup());

  current.replaceVolume();
  const { exitCode, stderr } = await current.restore("--if-empty");
  const [, before = "", ...others] = [...stderr.matchAll(/`--before (.*?)`/g)].map(([, id]) => id);
  deepEqual([exitCode, others], [1, []], stderr);
  equal((await current.restore("--before", before)).exitCode, 0);
  await current.startShop();
  deepEqual(await current.orderIds(), expected);
}

test("a planned move loses nothing, and the old host's return does not replace the new one's data", async (t) => {
  const old = new Deployment();
  const current = new Deployment(old.store);
  const killBoth = () => Promise.all([old.kill(), current.kill()]);
  t.after(killBoth);
  await old.store.start();
  await moveAsPlanned(old, current);
  await bootOldHost(old, current);
  await killBoth();
  for (const { root } of [old, current]) rmSync(root, { recursive: true, force: true });
});
