// The files of "Changing your application", and the recipes that it links to, run as they are written.
import { deepEqual, equal, ok, throws } from "node:assert/strict";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { transformSync } from "esbuild";
import * as zod from "zod";
import * as mosaik from "../../../src/index.ts";
import { SimDisk } from "../../../src/storage/index.ts";
import * as testing from "../../../src/testing/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { textOf } from "./programs.ts";
import { filesOf, GUIDE, SEATS } from "./seats.ts";

/** Runs a file of the guide, and returns its exports. */
function load<T>(source: string | undefined, imports: object = {}, globals: object = {}): T {
  ok(source !== undefined);
  const modules = { mosaik, "mosaik/testing": testing, zod, ...imports };
  const scope = { module: { exports: {} }, require: (name: string) => Reflect.get(modules, name), ...globals };
  const { code } = transformSync(source, { loader: "ts", format: "cjs" });
  new Function(...Object.keys(scope), code)(...Object.values(scope));
  return scope.module.exports as T;
}

/** Records each release in an empty project, and runs the guide's test after each. */
function release(t: TestContext, sources: readonly string[]): void {
  const folder = fs.mkdtempSync(join(tmpdir(), "mosaik-changing-"));
  t.after(() => fs.rmSync(folder, { recursive: true }));
  const inFolder = (["mkdirSync", "writeFileSync", "readdirSync", "readFileSync"] as const).map((name) => [
    name,
    (path: string, ...rest: unknown[]) => Reflect.apply(fs[name], fs, [join(folder, path), ...rest]),
  ]);
  for (const [at, source] of sources.entries()) {
    const tests: (() => void)[] = [];
    const imports = {
      "./seats.js": load(source),
      "node:fs": Object.fromEntries(inFolder),
      "node:test": { test: (_: string, run: () => void) => tests.push(run) },
    };
    load(filesOf(GUIDE, "record.ts")[0], imports, { process: { argv: ["node", "record.ts", `1.${at}.0`] } });
    load(filesOf(GUIDE, "seats.test.ts")[0], imports);
    equal(tests.length, at + 1);
    for (const run of tests) run();
  }
}

const { first, second, third, fourth, firstClass, lastClass } = SEATS;

test("each release of the guide can take over from all earlier ones", (t) => {
  release(t, [first, second, third, fourth]);
  release(t, [firstClass, lastClass]);
});

for (const [style, sources] of Object.entries({
  functions: [first, second, third, fourth],
  class: [firstClass, lastClass],
})) {
  scenario(`the guide's releases keep their bookings, and report no problem: ${style}`, async (nodes) => {
    type Seats = mosaik.StateMachineDefinition<unknown, unknown, undefined, string>;
    const disk = new SimDisk("ada", nodes.world.random.fork("disk"));
    for (const [at, source] of sources.entries()) {
      const { Seats, commands } = load<{ Seats: Seats; commands(random: () => number): unknown }>(source);
      const network = await nodes.start("ada", { disk });
      const seats = network.groups.join("seats", { machine: Seats, expect: 1 });
      await seats.execute(commands(() => 0.5 + at / 10));
      equal((await seats.query(style === "class" ? 25 : { holder: 25 })).result, "bob");
      await nodes.sleep(1_000);
      deepEqual(network.status().problems, []);
      await network.close();
    }
  });
}

test("the guide's test fails without the steps that the guide asks for", (t) => {
  const message = /^```text\n(.*?)\n```$/ms.exec(GUIDE)?.[1]?.replaceAll("\n", " ");
  throws(() => release(t, [first, third.replace("context.version >= 2 && ", "")]), { message });
  throws(() => release(t, [third, fourth.replace("state.holders = state.taken;", "")]), /state\.holders/);
  throws(() => release(t, [firstClass, lastClass.replace(" ?? []", "")]), /cannot restore the snapshot/);
});

test("the guide's schema accepts a user without the new field", async (t) => {
  const Shape = mosaik.defineMap<string, { name: string }>("users");
  const [source] = filesOf(textOf("docs/guides/collections.md"), "users.ts");
  const { Users, planOf } = load<{ Users: typeof Shape; planOf(user: unknown): string }>(source);
  const shop = testing.localCollections();
  t.after(() => shop.close());
  const users = shop.collection(Users);
  await users.set("ada", { name: "ada" });
  equal(planOf(users.get("ada")), "free");
});

test("the guide's worker postpones an unknown job for an hour, and then fails it", async (t) => {
  let nowMs = Date.UTC(2030, 0);
  const shop = testing.localCollections({ startMs: nowMs });
  t.after(() => shop.close());
  const source = /^```ts\n(.*?)^```$/ms.exec(textOf("docs/guides/jobs.md", "Job names"))?.[1];
  const { send } = load<{ send(job: unknown): string }>(source, {}, { Date: { now: () => nowMs } });
  const mails = shop.collection(mosaik.defineQueue<{ name: string }, string>("mails"));
  mails.work(send);
  await mails.add({ name: "reminder" }, { attempts: 1 });
  const failed: number[] = [];
  for (const ms of [3_540_000, 120_000]) {
    nowMs += ms;
    await shop.advance(ms);
    failed.push(mails.counts.failed);
  }
  deepEqual(failed, [0, 1]);
});
