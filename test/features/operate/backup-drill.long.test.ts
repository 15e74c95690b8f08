// Three processes take orders and are backed up over the network. They lose all disks, and are restored.
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { lstatSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { program } from "../../support/program.ts";
import { ROOT } from "../../support/root.ts";
import { mosaik } from "../cli/mosaik.ts";
import type { ShopCalls } from "./drill-shop.ts";

const SHOP = program("test/features/operate/drill-shop.ts");
const NETWORK = { MOSAIK_NETWORK: "shop", MOSAIK_SECRET: "the secret of the network in this drill" };
const GROUP_SECRETS = {
  STOCK_SECRET: "the secret of the database in this drill",
  SHIPPING_SECRET: "the secret of the queue in this drill",
};

const manifest = readFileSync(join(ROOT, "examples/kubernetes/stock.yaml"), "utf8");
/** The documented volume, as a multiple of a full database. */
const VOLUME_RATIO =
  (1_024 * Number(/storage: (\d+)Gi/.exec(manifest)?.[1])) /
  Number(/DATABASE_MAX_MIB\s+value: "(\d+)"/.exec(manifest)?.[1]);

class Shop {
  readonly address: Promise<string>;
  readonly #child: ChildProcess;
  readonly #exit: Promise<unknown>;

  constructor(dataDir: string, bootstrap: string) {
    const own = { MOSAIK_DATA_DIR: dataDir, MOSAIK_BOOTSTRAP: bootstrap, MOSAIK_LISTEN: "127.0.0.1:0" };
    const env = { ...NETWORK, ...GROUP_SECRETS, ...own, MOSAIK_EXPECT: "3" };
    this.#child = fork(SHOP.path, { execArgv: SHOP.options, env });
    this.#exit = once(this.#child, "exit");
    this.address = this.#answer();
  }

  call<Name extends keyof ShopCalls>(name: Name, argument = 0): Promise<Awaited<ReturnType<ShopCalls[Name]>>> {
    this.#child.send([name, argument]);
    return this.#answer();
  }

  async kill(): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#exit;
  }

  async #answer<T>(): Promise<T> {
    const exited = this.#exit.then(() => Promise.reject(new Error("the shop has exited")));
    return (await Promise.race([once(this.#child, "message"), exited]))[0].value;
  }
}

/** Sums the files below a path, which may disappear meanwhile. */
function bytesIn(path: string): number {
  try {
    const stat = lstatSync(path);
    return stat.isDirectory() ? readdirSync(path).reduce((sum, name) => sum + bytesIn(join(path, name)), 0) : stat.size;
  } catch (error) {
    equal((error as NodeJS.ErrnoException).code, "ENOENT");
    return 0;
  }
}

async function succeed(args: readonly string[], env: Readonly<Record<string, string>>): Promise<void> {
  const { exitCode, stderr } = await mosaik(args, env);
  equal(exitCode, 0, stderr);
}

/** Takes two backups while orders arrive. @returns the number of orders that the second one must have */
async function backUpUnderOrders(shop: Shop, home: string): Promise<number> {
  const command = ["backup", "--all", join(home, "backups"), "--keep", "1"];
  const env = { ...NETWORK, MOSAIK_BOOTSTRAP: await shop.address };
  const denied = await mosaik(command, { ...env, MOSAIK_GROUP_SECRET: GROUP_SECRETS.SHIPPING_SECRET });
  match(denied.stderr, /the secret of group \w+ is missing or wrong/);
  deepEqual([denied.exitCode, bytesIn(join(home, "backups"))], [3, 0]);
  const allowed = { ...env, MOSAIK_GROUP_SECRETS_FILE: join(home, "secrets") };
  writeFileSync(allowed.MOSAIK_GROUP_SECRETS_FILE, Object.values(GROUP_SECRETS).join("\n"));
  await succeed(["backup", "shipping", join(home, "shipping.backup")], allowed);
  let acknowledged = 0;
  let isOpen = true;
  const ordering = (async () => {
    for (; isOpen; acknowledged++) await Promise.all([shop.call("order", acknowledged + 1), sleep(20)]);
  })();
  try {
    await succeed(command, allowed);
    const before = acknowledged;
    await succeed(command, allowed);
    return before;
  } finally {
    isOpen = false;
    await ordering;
  }
}

it("after the loss of all disks, a backup fits the documented volumes and has one job for each order", async (t) => {
  const home = mkdtempSync(join(tmpdir(), "mosaik-drill-"));
  const volumes = [join(home, "ada"), join(home, "bob"), join(home, "cyd")] as const;
  const shops: Shop[] = [];
  const killAll = () => Promise.all(shops.splice(0).map((shop) => shop.kill()));
  const startAll = async (): Promise<Shop> => {
    for (const volume of volumes) shops.push(new Shop(volume, (await shops[0]?.address) ?? ""));
    await Promise.all(shops.map((shop) => shop.address.then(() => shop.call("ready"))));
    return shops[2] as Shop;
  };
  let watch: NodeJS.Timeout | undefined;
  t.after(async () => {
    clearInterval(watch);
    await killAll();
    rmSync(home, { recursive: true, force: true });
  });

  const live = await startAll();
  await live.call("addPhotos", 24);
  const acknowledged = await backUpUnderOrders(live, home);
  const metrics = await Promise.all(shops.map((shop) => shop.call("metrics")));
  match(metrics.join("\n"), /^mosaik_group_backup_timestamp_seconds.*"stock".* [1-9]\d{9}/m);
  await killAll();
  for (const volume of volumes) rmSync(volume, { recursive: true });
  for (const volume of volumes) mkdirSync(volume);

  const kept = readdirSync(join(home, "backups"));
  equal(kept.length, 1);
  const backup = join(home, "backups", ...kept);
  let peakBytes = 0;
  watch = setInterval(() => {
    peakBytes = Math.max(peakBytes, ...volumes.map(bytesIn));
  }, 10);
  await succeed(["restore", "--all", backup, "--yes", "shop", "--data-dir", volumes[0]], NETWORK);
  const restored = await startAll();
  const count = (await restored.call("orders")).length;
  await restored.call("order", count + 1);
  clearInterval(watch);
  const copies = peakBytes / bytesIn(backup);
  t.diagnostic(`restored ${count} orders, with at most ${copies.toFixed(2)} copies on a volume`);
  ok(copies >= 1 && copies <= VOLUME_RATIO, `a volume held ${copies} copies`);
  ok(acknowledged > 0 && count >= acknowledged, `${count} of ${acknowledged} orders were restored`);
  deepEqual(await restored.call("shipUpTo", count + 1), await restored.call("orders"));
});
