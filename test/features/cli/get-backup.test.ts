import { deepEqual, equal, match } from "node:assert/strict";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { Server, Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import { defineMachine, defineMap, defineQueue, Network } from "../../../src/index.ts";
import { recording } from "../../released/recordings.ts";
import { runMain } from "./in-process.ts";

/** More than a member lists. */
const MANY = Array.from({ length: 4_100 }, (_, index) => index);

describe("`mosaik get --backup`", () => {
  const folder = mkdtempSync(join(tmpdir(), "mosaik-get-"));
  const at = (...names: string[]): string => join(folder, ...names);
  const file = at("shop.backup");
  const get = (backup: string, ...args: string[]) => runMain(["get", ...args, "--backup", backup]);
  const written = (name: string, bytes: Uint8Array | string): string => {
    writeFileSync(at(name), bytes);
    return at(name);
  };

  before(async () => {
    const network = await Network.create("shop", { dataDir: at("data"), listen: "127.0.0.1:0", logger: false });
    const shop = network.collections.join("shop", { expect: 1 });
    const machine = defineMachine("counter", { state: () => ({ count: 1 }), commands: { noop: () => {} } });
    await network.groups.join("visits", { machine, expect: 1 }).when.online();
    const flags = shop.collection(defineMap<string | number, unknown>("flags"));
    await flags.set("checkout", { limit: 5n, note: "\u009b2J" });
    await flags.set(7, "number");
    await flags.set("7", "string");
    await flags.set("sale", true, { expiresAt: Date.now() + 3_600_000 });
    await shop.collection(defineQueue<string>("mail")).add("hello", { id: "m-1" });
    const large = network.collections.join("large", { expect: 1 });
    await large.collection(defineMap<number, number>("prices")).setMany(MANY.map((key) => [key, key]));
    await Promise.all(MANY.map((name) => large.collection(defineMap(`map-${name}`)).set("key", 1)));
    for (const args of [
      ["large", at("large.backup")],
      ["shop", file],
      ["--all", at("all")],
      ["--all", at("kept"), "--keep", "2"],
    ]) {
      const { exitCode, stderr } = await runMain(["backup", ...args, "--data-dir", at("data")]);
      equal(exitCode, 0, stderr);
    }
    await network.close();
  });
  after(() => rmSync(folder, { recursive: true }));

  it("prints a key without any settings, and opens no socket", async ({ mock }) => {
    const calls = [mock.method(Server.prototype, "listen"), mock.method(Socket.prototype, "connect")];
    const stdout = '{"limit":{"$bigint":"5"},"note":"\\u009b2J"}\n';
    deepEqual(await get(file, "shop/flags", "checkout", "--typed"), { exitCode: 0, stdout, stderr: "" });
    deepEqual(
      calls.map(({ mock }) => mock.callCount()),
      [0, 0],
    );
  });

  it("prints collections, jobs and keys of each type, as from a member", async () => {
    equal((await get(file, "shop")).stdout, "flags map 4\nmail queue 1\n");
    equal((await get(file, "shop/mail")).stdout, 'm-1 waiting "hello"\n');
    equal((await get(file, "shop/mail", "m-1")).stdout, 'waiting "hello"\n');
    match((await get(file, "shop/flags", "7")).stderr, /several types/);
    const { stdout } = await get(file, "shop/flags", "7", "--key-type", "number", "--json");
    match(stdout, /^\{"version":1,"kind":"map","key":7,"value":"number","position":\d+\}\n$/);
  });

  it("prints every entry and every collection, however many", async () => {
    for (const [name, count] of [
      ["large/prices", MANY.length],
      ["large", MANY.length + 1],
    ] as const) {
      const { exitCode, stdout, stderr } = await get(at("large.backup"), name);
      deepEqual([exitCode, stdout.trimEnd().split("\n").length, stderr], [0, count, ""]);
    }
  });

  it("prints a key that has expired since, with a note", async ({ mock }) => {
    const tomorrowMs = Date.now() + 86_400_000;
    mock.method(Date, "now", () => tomorrowMs);
    const { exitCode, stdout, stderr } = await get(file, "shop/flags", "sale");
    deepEqual([exitCode, stdout], [0, "true\n"]);
    match(stderr, /may have expired/);
  });

  it("reads the backups of earlier releases", async () => {
    type Stores = { log: { exports: { shop: Uint8Array }; backup: Uint8Array; backups: Record<string, Uint8Array> } };
    const logOf = (version: string) => recording<Stores>(version, "stores").log;
    const { plain } = recording<{ plain: Record<string, Uint8Array> }>("0.9.0", "backups");
    for (const [bytes, name, key, value] of [
      [logOf("0.2.0").exports.shop, "shop/sessions", "ttl", '"bob"'],
      [logOf("0.3.0").backup, "office/sessions", "deadline", '{"user":"ada"}'],
      [logOf("0.4.0").backups["depot"], "depot/parcels", "retried", 'delayed "tea"'],
      [logOf("0.5.0").backups["shop"], "shop/sales", "1.5", "1"],
      [plain["jobs.backup"], "jobs/mails", "ada4e15f481b4e2e-1798933505760-1-0", 'waiting "vase sold, to 0"'],
    ] as const)
      equal((await get(written("old.backup", bytes ?? ""), name, key)).stdout, `${value}\n`, name);
  });

  it("names the file to pass instead of a folder or its manifest", async () => {
    for (const path of [at("all"), at("all", "manifest.json"), at("kept")]) {
      const { exitCode, stderr } = await get(path, "shop/flags", "sale");
      equal(exitCode, 2);
      const [, named = ""] = /`--backup (\S+\.backup)`/.exec(stderr) ?? [];
      equal((await get(named, "shop/flags", "sale")).stdout, "true\n", stderr);
    }
  });

  it("says how to get a file out of a series", async () => {
    const { series } = recording<{ series: Record<string, Uint8Array> }>("0.8.0", "backups");
    const seriesFolder = mkdtempSync(at("series-"));
    for (const [name, bytes] of Object.entries(series)) writeFileSync(join(seriesFolder, name), bytes);
    for (const path of [seriesFolder, join(seriesFolder, `${readdirSync(seriesFolder)[0]}`), "s3://bucket/shop"]) {
      const { exitCode, stderr } = await get(path, "shop/flags");
      match(stderr, /`mosaik restore --all SOURCE --before TIME --into FOLDER`/);
      equal(exitCode, 2);
    }
  });

  it("exits with 1, and prints no value, if the file lacks the key or cannot be trusted", async () => {
    const bytes = readFileSync(file);
    const changed = Buffer.from(bytes.toString("latin1").replace("string", "strong"), "latin1");
    for (const [path, name, expected] of [
      [file, "shop/flags", /key not found/],
      [file, "store/flags", /a backup of group `shop`, not of `store`/],
      [at("all"), "store/flags", /has no group `store`, only .*`shop`/],
      [at("all", "visits.backup"), "visits/flags", /custom state machine `counter`/],
      [at("missing"), "shop/flags", /does not exist/],
      [written("orders.sqlite", "SQLite format 3\0".padEnd(4_096, "\0")), "orders/flags", /read it with `sqlite3/],
      [written("shop.gz", gzipSync(bytes)), "shop/flags", /unpack it first/],
      [written("cut", bytes.subarray(0, -1)), "shop/flags", /damaged or truncated/],
      [written("changed", changed), "shop/flags", /damaged or truncated/],
      [written("empty", ""), "shop/flags", /damaged or truncated/],
    ] as const) {
      const { exitCode, stdout, stderr } = await get(path, name, "absent");
      match(stderr, expected);
      deepEqual([exitCode, stdout], [1, ""]);
    }
    equal((await get(file, "shop/flags", "--watch")).exitCode, 2);
  });
});
