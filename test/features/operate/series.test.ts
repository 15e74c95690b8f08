// A series of backups, with a stand-in for the node and a clock that the test sets.
import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { extname, join } from "node:path";
import { after, it } from "node:test";
import { DAY_MS, manifestName, newPointId, pagesName } from "../../../src/backup/series/names.ts";
import { PAGE_BYTES } from "../../../src/backup/series/pages.ts";
import { encodePoint } from "../../../src/backup/series/point.ts";
import { type RoundSchedule, repeatRounds } from "../../../src/backup/series/rounds.ts";
import { withWorkFolder } from "../../../src/backup/series/work-folder.ts";
import { freeBytes } from "../../../src/storage/file/index.ts";
import { wrongUsage } from "../../../src/terminal/cli-failure.ts";
import { ROOT } from "../../support/root.ts";
import { run } from "./series-kit.ts";
import { Shop } from "./series-shop.ts";

const home = mkdtempSync(join(tmpdir(), "mosaik-series-"));
after(() => rmSync(home, { recursive: true, force: true }));

const noise = (seed: string, outputLength: number): Buffer =>
  createHash("shake128", { outputLength }).update(seed).digest();

it("stores only changed pages, also after a restart, and restores each point of a file that shrinks and grows", async () => {
  const shop = new Shop(home);
  const full = noise("full", 600 * PAGE_BYTES);
  const edited = Buffer.from(full).fill(7, 5_000, 5_010);
  const versions = [
    full,
    edited,
    edited.subarray(0, 9_000),
    full.subarray(0, 5 * PAGE_BYTES),
    full.subarray(0, PAGE_BYTES),
  ];
  const points = [];
  for (const [at, version] of versions.entries()) {
    if (at % 2 === 1) shop.writer = shop.newWriter();
    points.push(await shop.add(version));
  }
  deepEqual(
    points.map(({ pages }) => pages.map((one) => one && Math.floor(one.bytes / PAGE_BYTES))),
    [
      [0, 600],
      [null, 1],
      [null, 0],
      [null, 4],
      [null, 0],
    ],
  );
  for (const [at, { completedAt }] of points.entries())
    ok((await shop.restore(completedAt)).orders === versions[at]?.toString("latin1"), `point ${at}`);
});

it("uploads after the node is released, and pauses the outbox only if it must", async (test) => {
  const shop = new Shop(home);
  const put = shop.destination.put.bind(shop.destination);
  test.mock.method(shop.destination, "put", (...args: Parameters<typeof put>) => {
    shop.calls.push(args[0].replace(/.*\./, "."));
    return put(...args);
  });
  await shop.add();
  deepEqual(shop.calls.splice(4), [".pages", ".pages", ".json"]);
  deepEqual(shop.calls.splice(0).sort(), ["jobs", "orders", "pause", "resume"]);
  equal((await shop.writer.addPoint(shop.source)).point, undefined);
  equal(shop.calls.length, 0);
  shop.set("jobs", "more");
  await shop.add();
  deepEqual(shop.calls, ["jobs", ".pages", ".json"]);

  let [deliveries, isPaused] = [0, false];
  shop.source.controlOutbox = async (_group, { action }) => {
    isPaused ||= action === "pause";
    if (!isPaused) shop.set("jobs", `delivery ${++deliveries}`);
    return { "orders/mail": String(deliveries) };
  };
  await shop.add();
  equal(readFileSync(join((await shop.restore()).into, "jobs.backup"), "utf8"), `delivery ${deliveries}`);
});

it("reads every group of a node that reports no revision", async () => {
  const shop = new Shop(home);
  shop.source.readRevision = async () => undefined;
  await shop.add();
  await shop.add("second");
  equal((await shop.restore()).orders, "second");
});

it("continues after a failed upload, whether or not the file arrived", async (test) => {
  const shop = new Shop(home);
  await shop.add();
  const put = shop.destination.put.bind(shop.destination);
  for (const ending of [".pages", ".json"])
    for (const arrives of [false, true]) {
      const { mock } = test.mock.method(shop.destination, "put", async (...args: Parameters<typeof put>) => {
        if (arrives || !args[0].endsWith(ending)) await put(...args);
        if (args[0].endsWith(ending)) throw new Error("no answer");
      });
      await rejects(shop.add(`${ending} ${arrives}`), /no answer/);
      equal((await shop.restore()).exitCode, 0);
      mock.restore();
      ok((await shop.add()).base);
      equal((await shop.restore()).orders, `${ending} ${arrives}`);
    }
});

it("lets two commands share a destination, but not two networks", async () => {
  const shop = new Shop(home);
  await shop.add();
  const other = shop.newWriter();
  for (const text of ["second", "third"]) {
    await shop.add(`before the ${text}`, other);
    await Promise.all([shop.add(text), shop.add(undefined, other)]);
    equal((await shop.restore()).orders, text);
  }
  shop.nowMs -= 3_600_000;
  await shop.add("with a clock that was set back");
  equal((await shop.restore()).orders, "with a clock that was set back");
  shop.network = "blog";
  await rejects(shop.add("other", shop.newWriter()), /network `shop`, not `blog`/);
});

it("starts a chain each day, and deletes one once its newest increment has expired", async () => {
  const shop = new Shop(home);
  const full = await shop.add();
  const orphan = join(shop.folder, `${full.id.slice(0, -8)}00000000.0.pages`);
  for (const path of [orphan, join(shop.folder, "notes.json")]) writeFileSync(path, "");
  shop.nowMs += 0.9 * DAY_MS;
  const increment = await shop.add("second");
  deepEqual([increment.base?.sha256, existsSync(orphan)], [full.sha256, true]);
  shop.nowMs += 6.5 * DAY_MS;
  equal((await shop.add()).base, null);
  deepEqual([shop.has(full), existsSync(orphan)], [true, false]);
  shop.nowMs += 0.6 * DAY_MS;
  await shop.add("third");
  deepEqual([shop.has(full), shop.has(increment), existsSync(join(shop.folder, "notes.json"))], [false, false, true]);
  shop.nowMs += 100 * DAY_MS;
  await shop.writer.expire();
  equal((await shop.restore()).orders, "third");
});

for (const isMissedFirst of [false, true])
  it(`keeps the backup from before an empty restart${isMissedFirst ? " whose first round missed the group" : ""}`, async () => {
    const shop = new Shop(home);
    shop.set("cache", "warm", 9);
    await shop.add();
    shop.set("cache", "cold", 1);
    const last = await shop.add("precious");
    equal(shop.notes.length, 0);
    shop.groups.delete("orders");
    if (isMissedFirst) await shop.add();
    shop.writer = shop.newWriter();
    await shop.add("empty");
    match(shop.notes.splice(0).join(), /position of `orders` fell/);
    shop.nowMs += 9 * DAY_MS;
    await shop.add();
    match(shop.notes.join(), /keeping the backup/);
    const before = /further ahead in `orders`.*--before (.*)`/.exec((await shop.restore()).text)?.[1];
    equal((await shop.restore(before)).orders, "precious");
    rmSync(join(shop.folder, `${last.id}.keep`));
    await shop.add("later");
    equal(shop.has(last), false);
  });

it("restores the point before one that lacks a group, unless `--except` named it", async () => {
  const shop = new Shop(home);
  await shop.add();
  shop.groups.delete("jobs");
  shop.nowMs += 9 * DAY_MS;
  const partial = await shop.add("second");
  match(shop.notes.join(), /lacks `jobs`/);
  const restored = await shop.restore();
  equal(restored.orders, "first");
  match(restored.text, /lacks `jobs`, so the one before it is used/);
  equal((await shop.restore(partial.completedAt)).orders, "second");
  shop.set("jobs", "back", 11);
  await shop.add();
  await shop.add("third", shop.newWriter(["jobs"]));
  const { orders, text } = await shop.restore();
  equal(orders, "third");
  match(text, /jobs was left out/);
});

it("keeps the last backup of a missing group, and warns with each full backup, until `--except` names the group", async () => {
  const shop = new Shop(home);
  const last = await shop.add();
  shop.groups.delete("jobs");
  const warned = [];
  for (const days of [0, 0, 1, 0, 8, 1]) {
    shop.nowMs += days * DAY_MS;
    await shop.add(String(shop.nowMs));
    warned.push(shop.notes.splice(0).filter((note) => note.includes("lacks `jobs`")).length);
  }
  deepEqual(warned, [1, 0, 1, 0, 1, 1]);
  equal((await shop.restore(last.completedAt)).orders, "first");
  await shop.add("without jobs", shop.newWriter(["jobs"]));
  equal(shop.has(last), false);
});

it("keeps the last backup of a group that returns empty after that backup is old enough to expire", async () => {
  const shop = new Shop(home);
  const last = await shop.add("precious");
  shop.groups.delete("orders");
  for (const days of [1, 9, 1]) {
    shop.nowMs += days * DAY_MS;
    shop.set("jobs", String(shop.nowMs));
    await shop.add();
  }
  for (const text of ["empty", "later"]) await shop.add(text);
  equal((await shop.restore(last.completedAt)).orders, "precious");
});

it("goes back by only one point if a group closes before each, and names what that one lacks", async () => {
  const shop = new Shop(home);
  for (const game of ["chess", "go", "darts"]) shop.set(game, game);
  await shop.add();
  for (const game of ["chess", "go", "darts"]) {
    shop.groups.delete(game);
    if (game === "darts") shop.set("pool", "pool");
    await shop.add(`without ${game}`);
  }
  const { orders, text } = await shop.restore();
  equal(orders, "without go");
  match(text, /lacks `darts`, so the one before it is used, although that one lacks `pool`/);
  deepEqual(text.match(/`\w+`(?=, which the chosen one lacks)/g), ["`chess`", "`go`"]);

  const { id } = await shop.add("damaged");
  rmSync(join(shop.folder, pagesName(id, 2)));
  const damaged = await shop.restore();
  match(damaged.text, /The last good backup .* but lacks `darts`/);
  equal((await shop.restore(/last good.*--before (.*)`/.exec(damaged.text)?.[1])).orders, "without darts");
});

it("stays at the latest point if a second command's point before it lacks the same group", async () => {
  const shop = new Shop(home);
  const other = shop.newWriter();
  await shop.add();
  await shop.add("second", other);
  shop.groups.delete("jobs");
  await shop.add("third");
  await shop.add("fourth", other);
  const { orders, text } = await shop.restore();
  equal(orders, "fourth");
  match(text, /has `jobs`, which the chosen one lacks/);
});

it("expires old points although the latest lacks a group, but none that a restore or a missing group needs", async () => {
  const shop = new Shop(home);
  const other = shop.newWriter();
  const addLater = (orders: string, writer = shop.writer) => {
    shop.nowMs += 2 * DAY_MS;
    return shop.add(orders, writer);
  };
  for (const game of ["chess", "go"]) shop.set(game, game);
  const points = [await addLater("old"), await addLater("last of chess")];
  shop.groups.delete("chess");
  points.push(await addLater("old"), await addLater("last of go"), await addLater("default", other));
  shop.groups.delete("go");
  shop.nowMs += 30 * DAY_MS;
  await shop.add("latest");
  deepEqual(
    points.map((point) => shop.has(point)),
    [false, true, false, true, true],
  );
  equal((await shop.restore()).orders, "default");
});

it("keeps the last backup of a missing group even if a thousand others have closed since", async () => {
  const shop = new Shop(home);
  const last = await shop.add();
  shop.groups.delete("jobs");
  shop.nowMs += 2 * DAY_MS;
  const { sha256: _digest, ...point } = await shop.add("second");
  const games = Array.from({ length: 1_000 }, (_, at) => ({ group: `game-${at}`, id: point.id }));
  writeFileSync(
    join(shop.folder, manifestName(point.id)),
    encodePoint({ ...point, lastSeen: [...point.lastSeen, ...games] }),
  );
  shop.writer = shop.newWriter();
  equal((await shop.add("third")).lastSeen.length, 1_000);
  shop.nowMs += 30 * DAY_MS;
  await shop.add("fourth");
  equal((await shop.restore(last.id)).orders, "first");
});

it("rejects an empty `--into`, as from an unset variable", async () => {
  match((await run(["restore", "--all", home, "--into", ""])).text, /`--into` is empty/);
});

it("`--before` skips a backup that had only started, and needs a zone", async () => {
  const shop = new Shop(home);
  await shop.add();
  const { backup } = await shop.add("second");
  equal((await shop.restore(backup.createdAt)).orders, "first");
  match((await shop.restore("2027-01-05T14:30+01:00")).text, /no backup was complete.*2 backups, from/);
  for (const time of ["2027-01-05T14:03:00", "2027-01-05", "2027-02-30T00:00:00Z", "yesterday"])
    equal((await shop.restore(time)).exitCode, 2, time);
});

it("`--before` takes a time as people type it, or the id that a message names", async () => {
  const shop = new Shop(home);
  const { id } = await shop.add();
  shop.nowMs += 3_600_000;
  await shop.add("second");
  const times = ["14:30Z", "14:30:00 UTC", "14:30:00.123456+00", "16:30+02", "20:00:00 +0530", "09:30-05:00"];
  for (const before of [id, `${id}.json`, ...times.map((time) => `2027-01-05 ${time}`)])
    equal((await shop.restore(before)).orders, "first", before);
  equal((await shop.restore("2027-01-05 14:30")).exitCode, 2);
  match((await shop.restore(id.replace("2027", "2028"))).text, /no backup has that id/);
  const named = [];
  for (const [, before] of (await shop.restore()).text.matchAll(/`--before (.*?)`/g))
    named.push((await shop.restore(before)).orders);
  deepEqual(named, ["first", "second", "second"]);
});

it("a quiet service stores one more point after the one that lacks a group", async () => {
  const shop = new Shop(home);
  await shop.add();
  shop.groups.delete("jobs");
  await shop.add("second");
  await shop.add();
  equal((await shop.restore()).orders, "second");
  equal((await shop.writer.addPoint(shop.source)).point, undefined);
});

it("a restarted command takes a full backup instead of downloading a long chain, but not in a crash loop", async (test) => {
  const shop = new Shop(home);
  for (const seed of "abcde") await shop.add(noise(seed, 300 * PAGE_BYTES));
  const unfinished = join(shop.folder, pagesName(newPointId(shop.nowMs, undefined), 0));
  writeFileSync(unfinished, "");
  ok((await shop.add("after a crash during a full backup", shop.newWriter())).base);
  rmSync(unfinished);
  const { mock } = test.mock.method(shop.destination, "get");
  equal((await shop.add("restarted", shop.newWriter())).base, null);
  deepEqual(
    mock.calls.map((call) => extname(call.arguments[0])),
    [".json", ".json", ".json"],
  );
  for (const text of "abcde") ok((await shop.add(text, shop.newWriter())).base);
});

it("names the last good point after damage, and does not build on a damaged chain", async () => {
  const flip = (path: string) =>
    writeFileSync(
      path,
      readFileSync(path).map((byte, at) => (at === 4 ? byte ^ 1 : byte)),
    );
  for (const ending of [".json", ".1.pages"])
    for (const damage of [rmSync, flip]) {
      const shop = new Shop(home);
      await shop.add();
      const { id } = await shop.add("second");
      await shop.add("third");
      damage(join(shop.folder, id + ending));
      const { exitCode, text } = await shop.restore();
      equal(exitCode, 1);
      ok(text.includes(`${id}${ending} is ${damage === flip ? "damaged" : "missing"}`), text);
      equal((await shop.restore(/--before (.*)`/.exec(text)?.[1])).orders, "first");
      equal((await shop.add(undefined, damage === flip ? shop.newWriter() : shop.writer)).base, null);
      equal((await shop.restore()).orders, "third");
    }
});

it("restores and continues a series of format 1", async () => {
  const shop = new Shop(home);
  const frozen = readFileSync(join(ROOT, "test/features/operate/series-format-1.json"), "utf8");
  for (const [name, bytes] of Object.entries<string>(JSON.parse(frozen)))
    writeFileSync(join(shop.folder, name), bytes, "base64");
  const { orders, into } = await shop.restore();
  deepEqual([orders, readFileSync(join(into, "jobs.backup"), "utf8")], [`${"a".repeat(5_000)}new`, "jobs"]);
  shop.set("orders", "later", 20);
  ok((await shop.add()).base);
});

it("keeps the interval, rests as long as a round ran, and retries sooner after a failure", async () => {
  let nowMs = 0;
  const env = {
    clock: { monotonicMs: () => nowMs },
    after(delayMs: number, callback: () => void) {
      nowMs += delayMs;
      setImmediate(callback);
      return { cancel() {} };
    },
  } as unknown as RoundSchedule["env"];
  const [starts, notes]: [number[], string[]] = [[], []];
  const rounds = [1_000, 100_000, new Error("down"), new Error("down"), 1_000, wrongUsage("wrong network")];
  const output = { note: (text: string) => void notes.push(text) };
  const running = repeatRounds({ env, intervalMs: 60_000, output, signal: new AbortController().signal }, async () => {
    starts.push(nowMs / 1_000);
    const round = rounds.shift();
    if (typeof round !== "number") throw round;
    nowMs += round;
  });
  await rejects(running, /wrong network/);
  deepEqual(starts, [0, 60, 260, 265, 275, 335]);
  match(notes.join(), /tried again: down/);
});

it("bounds the work folder, and removes only abandoned ones", async () => {
  const parent = mkdtempSync(join(home, "tmp-"));
  mkdirSync(join(parent, "mosaik-backup-work-killed"));
  writeFileSync(join(parent, "mosaik-backup-work-killed/orders.sqlite"), "");
  await withWorkFolder(async (folder) => {
    writeFileSync(join(folder.path, "orders.sqlite"), "");
    await withWorkFolder(async () => {}, parent);
    ok(existsSync(join(folder.path, "orders.sqlite")));
    await rejects(folder.reserve(0.75 * ((await freeBytes(parent)) ?? 0)), /set TMPDIR/);
  }, parent);
  deepEqual(readdirSync(parent), []);
});

it("rejects options that do not fit together", async () => {
  const backups = ["--every 500ms", "--every 0s", "--every 1", "--every 25h", "--every 1m --keep 2", "--keep-days 0"];
  const restores = ["--if-empty", "--into x --yes shop", "--before 2027-01-05T14:03:00Z"];
  for (const [command, lines] of Object.entries({ backup: backups, restore: restores }))
    for (const line of lines)
      equal((await run([command, "--all", home, "--data-dir", home, ...line.split(" ")])).exitCode, 2, line);
});
