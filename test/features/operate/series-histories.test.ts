// Several services that write to one series.
import { deepEqual, doesNotMatch, equal, match, ok } from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, it } from "node:test";
import { DAY_MS, pagesName } from "../../../src/backup/series/names.ts";
import { encodeIncarnation } from "../../../src/groups/log/start-positions.ts";
import { Shop } from "./series-shop.ts";

const home = mkdtempSync(join(tmpdir(), "mosaik-histories-"));
after(() => rmSync(home, { recursive: true, force: true }));

/** Starts a service whose orders are its host's name. @param start - its age and position @param other - has the series and the clock to share */
function serve(host: string, start: number, other?: Shop): Shop {
  const shop = new Shop(home, other?.folder);
  shop.incarnation = encodeIncarnation(Buffer.alloc(16, host), { start, hasState: true, raisesTerms: true });
  shop.set("orders", host, start);
  Object.assign(shop.source, { host });
  if (other) Object.defineProperty(shop, "nowMs", { get: () => other.nowMs, set: (nowMs) => (other.nowMs = nowMs) });
  return shop;
}

/** Returns the orders that each listed `--before` restores, by host. */
async function listRivals(shop: Shop): Promise<Record<string, string | undefined>> {
  const { exitCode, text } = await shop.restore();
  equal(exitCode, 1, text);
  const rivals: Record<string, string | undefined> = {};
  for (const [, host = "", before] of text.matchAll(/(\w+), last at .*?`--before (.*?)`/g)) {
    ok(!(host in rivals), text);
    rivals[host] = (await shop.restore(before)).orders;
  }
  return rivals;
}

const countMarks = ({ folder }: Shop): number => readdirSync(folder).filter((name) => name.endsWith(".keep")).length;

for (const isRestarted of [false, true])
  it(`an idle host that returns causes a conflict${isRestarted ? ", with a new command for each backup" : ""}`, async () => {
    const old = serve("old", 100);
    const current = serve("current", 200, old);
    await old.add();
    ok((await current.add()).base);
    deepEqual([(await old.restore()).orders, current.notes], ["current", []]);
    for (const shop of [old, current, old, current, old]) {
      if (isRestarted) shop.writer = shop.newWriter();
      const { point, hasConflict } = await shop.writer.addPoint(shop.source);
      deepEqual([point?.pages, hasConflict], [[null, null], true]);
      deepEqual(await listRivals(shop), { old: "old", current: "current" });
    }
    const warnings = [old, current].map(({ notes }) => notes.filter((note) => note.includes("different data")).length);
    deepEqual([warnings, countMarks(old)], [isRestarted ? [3, 2] : [1, 1], 1]);
    match((await old.restore("2030-01-01T00:00Z")).text, /check its host.*the chosen one, of old,/s);
  });

it("a conflict ends once only one history has written for a day, and stays over when points expire", async () => {
  const old = serve("old", 100);
  const current = serve("current", 200, old);
  await old.add();
  await current.add();
  old.nowMs += 0.5 * DAY_MS;
  await old.add();
  await current.add();
  old.nowMs += 0.9 * DAY_MS;
  await current.add();
  equal((await current.writer.addPoint(current.source)).point, undefined);
  deepEqual(await listRivals(old), { old: "old", current: "current" });
  for (const days of [0.1, 10, 10]) {
    old.nowMs += days * DAY_MS;
    await current.add();
    equal((await old.restore()).orders, "current");
  }
  match(current.notes.join(), /only this service writes/);
  await serve("next", 300, old).add();
  equal((await old.restore()).orders, "next");
});

it("an older history that takes over stays the only one, although its rival's backup is kept", async () => {
  const empty = serve("empty", 200);
  const old = serve("old", 100, empty);
  await empty.add();
  const exitCodes = [];
  for (let round = 0; round < 3; round++) {
    old.nowMs += 10 * DAY_MS;
    await old.add();
    exitCodes.push((await old.restore()).exitCode);
  }
  deepEqual([exitCodes, countMarks(old)], [[1, 0, 0], 1]);
});

it("a restore during a conflict adds a history, even if the ages are unknown", async () => {
  const live = serve("live", 0);
  const staging = serve("staging", 0, live);
  staging.groups.delete("jobs");
  for (const shop of [live, staging, staging, live, serve("next", 0, live)]) await shop.add();
  deepEqual(await listRivals(live), { live: "live", staging: "staging", next: "next" });
});

it("an unknown history never conflicts, and an idle service records its own after an upgrade", async () => {
  const known = serve("known", 100);
  const unknown = serve("unknown", 100, known);
  const { incarnation } = unknown;
  unknown.incarnation = undefined;
  for (const shop of [unknown, known, unknown, known, unknown]) await shop.add();
  deepEqual([(await known.restore()).orders, known.notes, unknown.notes], ["unknown", [], []]);
  unknown.incarnation = incarnation;
  for (const shop of [unknown, known]) await shop.add();
  deepEqual(await listRivals(known), { known: "known", unknown: "unknown" });
});

it("two commands for one service neither conflict nor mark, even if one reuses an earlier position", async () => {
  const shop = serve("live", 100);
  shop.source.readRevision = async (name) => shop.groups.get(name)?.bytes.toString();
  await shop.add();
  shop.set("jobs", "jobs", 50);
  await shop.add("second", shop.newWriter());
  equal((await shop.add("third")).backup.groups[0]?.position, 10);
  deepEqual([(await shop.restore()).orders, shop.notes, countMarks(shop)], ["third", [], 0]);
});

it("the last good backup after damage is not a rival's", async () => {
  const live = serve("live", 100);
  await live.add();
  await serve("staging", 200, live).add();
  const { id } = await live.add("later");
  rmSync(join(live.folder, pagesName(id, 1)));
  const before = /last good.*--before (.*)`/.exec((await live.restore(id)).text)?.[1];
  equal((await live.restore(before)).orders, "live");
});

it("after a move is called off, the warning tells the hosts apart, and advises no restore", async () => {
  const live = serve("live", Date.parse("2026-03-01") * 1_000);
  for (const shop of [live, serve("abandoned", Date.parse("2026-12-24") * 1_000, live), live]) await shop.add();
  match(live.notes.join(), /live, last at \S+ restored at 2026-03-01.*abandoned, last at \S+ restored at 2026-12-24/);
  doesNotMatch(live.notes.join(), /restore it/);
});
