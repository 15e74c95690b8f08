// What the SvelteKit and Nuxt recipes have in common: a prerendered page, counted visits, and an event stream of them.
import { deepEqual, doesNotMatch, equal, match } from "node:assert/strict";
import { expectEnd, openEventStream } from "./event-streams.ts";
import { printedBy, type Three, terminate, until } from "./recipe-processes.ts";

interface Paths {
  readonly visits: string;
  readonly events: string;
  /** Counts a visit once the process has received SIGTERM. */
  readonly late: string;
}

export async function checkVisits(three: Three, paths: Paths): Promise<void> {
  const [leaving, , staying] = three;
  const read = async (url: string) => (await fetch(url)).text();
  match(await read(`${leaving.url}/about`), /About the shop/);
  const abandoned = await fetch(leaving.url + paths.events);
  // Without it, nginx holds the events back.
  equal(abandoned.headers.get("x-accel-buffering"), "no");
  await abandoned.body?.cancel();
  const ending = await openEventStream(leaving.url + paths.events, ":\n\n");
  const continuing = await openEventStream(staying.url + paths.events, ":\n\n");
  for (const [at, { url }] of three.entries())
    deepEqual(JSON.parse(await read(url + paths.visits)), { visits: at + 1 });
  await until(async () => ending.text.includes("data: 3"));

  const late = read(leaving.url + paths.late);
  await until(async () => leaving.printed.includes("waiting for SIGTERM"));
  const [answer] = await Promise.all([late, terminate(leaving), expectEnd(ending)]);
  deepEqual(JSON.parse(answer), { visits: 4 });
  equal(leaving.child.exitCode, 0);
  match(leaving.printed, /^network closed$/m);
  doesNotMatch(printedBy(three), /Error/);
  await until(async () => continuing.text.includes("data: 4"));
  deepEqual(JSON.parse(await read(staying.url + paths.visits)), { visits: 5 });
  equal(printedBy(three).match(/^network started$/gm)?.length, 3);
  doesNotMatch(printedBy(three), /Error/);
}
