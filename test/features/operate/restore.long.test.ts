// `mosaik restore`: a service whose nodes lost their disks goes on from a backup.
import { deepEqual, equal, match } from "node:assert/strict";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { mosaik } from "../cli/mosaik.ts";
import { type Service, Services } from "./services.ts";

const TEXTS = ["first", "x".repeat(300_000)];

/** All names in a folder, with the bytes of the files. */
function contentOf(folder: string): Map<string, string> {
  const content = new Map<string, string>();
  for (const name of readdirSync(folder, { recursive: true, encoding: "utf8" }).sort()) {
    const path = join(folder, name);
    const found = statSync(path);
    content.set(name, found.isFile() ? readFileSync(path, "base64") : `${found.mode}`);
  }
  return content;
}

describe("mosaik restore", () => {
  const services = new Services();
  const NAMES = ["ada", "bob", "cyd"];
  const file = join(services.folder, "orders.backup");
  const folderOf = (name: string): string => join(services.folder, name);
  const restore = (dataDir: string, ...args: readonly string[]) =>
    mosaik(["restore", "orders", file, "--data-dir", dataDir, ...args]);

  let group: readonly Service[] = [];
  before(async () => {
    group = await services.startGroup(NAMES);
    for (const text of TEXTS) await group[1]?.call("add", text);
    equal((await mosaik(["backup", "orders", file, "--data-dir", folderOf("bob")])).exitCode, 0);
  });
  after(() => services.end());

  it("changes not a byte where the group exists, whether or not its node runs", async () => {
    const dan = await services.start("dan");
    await dan.call("ready");
    await dan.call("add", "of another group");
    const said = /^mosaik: group `orders` already exists in .* a restore never overwrites a group/;
    const running = await restore(dan.dataDir);
    match(running.stderr, said);
    equal(running.exitCode, 1);
    equal(existsSync(join(dan.dataDir, "restore")), false);
    await dan.kill();

    const before = contentOf(dan.dataDir);
    const stopped = await restore(dan.dataDir, "--network", "shop");
    match(stopped.stderr, said);
    equal(stopped.exitCode, 1);
    const unnamed = await restore(dan.dataDir);
    match(unnamed.stderr, /no network specified/);
    equal(unnamed.exitCode, 2);
    deepEqual(contentOf(dan.dataDir), before);
  });

  it("checks the whole file before it touches the folder", async () => {
    const bytes = readFileSync(file);
    const folder = folderOf("empty");
    mkdirSync(folder);
    const wrong = join(services.folder, "wrong");
    const flipped = Buffer.from(bytes);
    flipped[200_000] = (flipped[200_000] as number) ^ 1;
    for (const content of [flipped, bytes.subarray(0, -1), Buffer.from("something else"), Buffer.alloc(0)]) {
      writeFileSync(wrong, content);
      const { exitCode, stderr } = await mosaik(["restore", "orders", wrong, "--data-dir", folder]);
      match(stderr, /^mosaik: .*not an export, or is damaged or truncated/);
      equal(exitCode, 1);
      deepEqual(readdirSync(folder), []);
    }
    const missing = await mosaik(["restore", "orders", join(services.folder, "none"), "--data-dir", folder]);
    match(missing.stderr, /^mosaik: cannot read the backup: ENOENT/);
    equal(missing.exitCode, 1);
  });

  it("rejects the backup of a different group, unless `--from-group` names it", async () => {
    const folder = folderOf("renamed");
    mkdirSync(folder);
    const asWeb = (...args: readonly string[]) => mosaik(["restore", "web", file, "--data-dir", folder, ...args]);
    const refused = await asWeb();
    match(refused.stderr, /is a backup of group `orders`, not of `web`: .*--from-group orders/);
    deepEqual([refused.exitCode, (await asWeb("--from-group", "carts")).exitCode, readdirSync(folder)], [1, 1, []]);
    equal((await asWeb("--from-group", "orders")).exitCode, 0);
  });

  it("accepts the folder of a node that is waiting for the other initial members", async () => {
    const eve = await services.start("eve", { expect: 3 });
    const { exitCode, stdout } = await restore(eve.dataDir, "--json");
    equal(exitCode, 0);
    const { position, file: copy } = JSON.parse(stdout);
    equal(position, 2);
    deepEqual(readFileSync(copy), readFileSync(file));
    match((await restore(eve.dataDir)).stdout, /: restart the service to restore it\n$/);
    await eve.kill();
    equal((await restore(eve.dataDir, "--network", "shop")).exitCode, 0);
  });

  it("says that a node with a damaged backup takes the right one without a restart", async () => {
    const fay = folderOf("fay");
    mkdirSync(join(fay, "restore"), { recursive: true, mode: 0o700 });
    writeFileSync(join(fay, "restore", "orders"), "damaged");
    const service = await services.start("fay");
    match((await restore(fay)).stdout, /: the service will restore it within a few seconds\n$/);
    await service.call("ready");
    deepEqual(await service.call("all"), TEXTS);
    await service.kill();
  });

  it("makes a data directory for its own user alone, so root has to bring one", async () => {
    const folder = folderOf("new");
    const { exitCode, stderr } = await restore(folder);
    if (process.geteuid?.() !== 0) return equal(exitCode, 0);
    match(stderr, /^mosaik: .*new does not exist, .*: create it as the service's user/);
    deepEqual([exitCode, existsSync(folder)], [1, false]);
  });

  it("brings back a group whose nodes all lost their disks, whichever starts first", async () => {
    await Promise.all(group.map((service) => service.kill()));
    for (const name of NAMES) rmSync(folderOf(name), { recursive: true });
    mkdirSync(folderOf("bob"), { mode: 0o700 });

    const { exitCode, stdout, stderr } = await restore(folderOf("bob"));
    equal(stderr, "");
    match(stdout, /^orders at position 2, \d+ bytes: it will be restored when the service next starts\n$/);
    equal(exitCode, 0);
    const path = join(folderOf("bob"), "restore", "orders");
    equal(statSync(path).mode & 0o777, 0o600);

    // The one with the backup is killed again and again while the group begins.
    const cyd = await services.start("cyd", { expect: 3 });
    const options = { bootstrap: cyd.address, expect: 3 };
    for (const afterMs of [0, 900, 1_000, 1_100]) {
      const bob = await services.start("bob", options);
      await new Promise((resolve) => setTimeout(resolve, afterMs));
      await bob.kill();
    }
    group = [cyd, await services.start("ada", options), await services.start("bob", options)];
    await Promise.all(group.map((service) => service.call("ready")));
    for (const service of group) deepEqual(await service.call("all"), TEXTS);
    deepEqual(readdirSync(join(folderOf("bob"), "restore")), []);

    await group[0]?.call("add", "after it");
    await group[2]?.kill();
    const again = await services.start("bob", options);
    await again.call("ready");
    deepEqual(await again.call("all"), [...TEXTS, "after it"]);
  });
});
