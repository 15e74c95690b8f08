// Repeats public operations in rounds, and counts what remains after each round. A leak grows in every round, whereas a cache fills up, and
// a log or unfinished background work rises and falls. Nothing here depends on how long a round takes.
import { deepEqual, ok } from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { LIMITS } from "../../../src/env/index.ts";
import { defineMap } from "../../../src/index.ts";
import { bufferKiB, type Census, takeCensus } from "./census.ts";
import {
  clientsAndAdapters,
  collections,
  jobsAndCommands,
  messages,
  type Operations,
  onlyHandles,
  outage,
  secondHandles,
  sql,
} from "./operations.ts";
import { JOIN, LONG_MS, type Service, withService } from "./service.ts";

const CALLS_PER_ROUND = 32;
const CONCURRENCY = 16;
const ROUNDS_MAX = 8;
/** A leak of one object for each call is twice this. */
const GROWTH_MAX = CALLS_PER_ROUND / 2;

/** A census is slow, so many operations share one. */
const CASES = [
  // Without a disk, SQLite runs in this thread, so its objects are counted too.
  ["calls", "memory", [collections, jobsAndCommands, messages, clientsAndAdapters, sql]],
  ["second handles and waits during an outage", "memory", [secondHandles, outage]],
  ["writes to disk and handles with new names", "disk", [sql, onlyHandles]],
] as const;

// These tables would take longer to fill than the test runs. This file has its own process, so it need not restore the limits.
Object.assign(LIMITS, {
  outcomesMax: 16,
  lateAnswersMax: 16,
  openedCollectionsMax: 16,
  eventsKept: 16,
  seenGroupsMax: 16,
});

let serial = 0;

async function runRound(all: readonly Operations[]): Promise<void> {
  for (const [name, operation] of all.flatMap((operations) => Object.entries(operations))) {
    for (let calls = 0; calls < CALLS_PER_ROUND; calls += CONCURRENCY) {
      await Promise.all(Array.from({ length: CONCURRENCY }, async () => operation(++serial))).catch((cause) => {
        throw new Error(`the operation "${name}" failed`, { cause });
      });
    }
  }
}

async function censusOf({ network, signal }: Service): Promise<Census> {
  const series = network.metrics().match(/^\w/gm)?.length ?? 0;
  const listeners = getEventListeners(signal, "abort").length;
  const census = (await takeCensus()).set("metric series", series).set("listeners", listeners);
  return new Map([...census].filter(([, count]) => count > GROWTH_MAX));
}

/** Returns the counts that have grown in every round. */
async function findLeaks(service: Service, all: readonly Operations[]): Promise<readonly string[]> {
  await runRound(all);
  const first = await censusOf(service);
  let suspects: [name: string, counts: number[]][] | undefined;
  for (let round = 0; round < ROUNDS_MAX && suspects?.length !== 0; round++) {
    await runRound(all);
    const census = await censusOf(service);
    suspects ??= Array.from(census.keys(), (name) => [name, [first.get(name) ?? 0]]);
    for (const [name, counts] of suspects) counts.push(census.get(name) ?? 0);
    suspects = suspects.filter(([, counts]) => (counts.at(-1) as number) - (counts.at(-2) as number) > GROWTH_MAX);
  }
  return (suspects ?? []).map(([name, counts]) => `${name}: ${counts.join(", ")}`);
}

for (const [name, storage, areas] of CASES) {
  test(`${name} leave nothing behind`, () =>
    withService(storage, async (service) =>
      deepEqual(
        await findLeaks(
          service,
          areas.map((area) => area(service)),
        ),
        [],
      ),
    ));
}

test("the log of a quiet group keeps no buffers of a busy group", () =>
  withService("memory", async ({ network }) => {
    const Texts = defineMap<string, string>("texts");
    const busy = network.collections.join("busy", { ...JOIN, expect: 1 }).collection(Texts);
    const quiet = network.collections.join("quiet", { expect: 1, timeoutMs: LONG_MS }).collection(Texts);
    const quietWrites = 400;
    const before = await bufferKiB();
    for (let write = 0; write < quietWrites; write++) {
      await quiet.set("order", "tea");
      for (let user = 0; user < 5; user++) await busy.set(`user ${user}`, "s".repeat(3_000));
    }
    const eachKiB = ((await bufferKiB()) - before) / quietWrites;
    ok(eachKiB < 4, `each small write has left ${eachKiB} KiB`);
  }));
