// Plans in which enough new members start to form a group, while the old ones are slow to answer or cannot be reached.

import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { Child } from "../../support/launcher.ts";
import type { Report } from "./client.ts";
import { ask, Cluster, type Member } from "./cluster.ts";
import { MEMBERS, type Outcome, problemsOf } from "./deploy.ts";

/** After this long, a new member no longer waits for unresponsive ones before it forms a group. */
const JOIN_MS_MAX = 30_000;
const ROUTES_LATE_MS = 4_000;
/** Lets the new members acknowledge writes. */
const LOAD_MS = 2_000;

/** Adds four members next to three overloaded ones, and removes them again, so many times. */
export async function overloaded(times: number): Promise<Outcome> {
  await using cluster = new Cluster({ isDurable: true, hasMemberLog: true });
  const old = await cluster.addMembers(MEMBERS, "the first start");
  const client = await cluster.startClient();
  const slow: string[] = [];
  for (let round = 1; round <= times; round++) {
    await Promise.all(old.map(({ process }) => ask(process, "overload")));
    let startMs = 0;
    const extra = await cluster.addMembers(MEMBERS + 1, `scale-up ${round}`, () => (startMs = performance.now()));
    const tookMs = Math.round(performance.now() - startMs);
    if (tookMs > JOIN_MS_MAX) slow.push(`scale-up ${round}: the new members were ready only after ${tookMs} ms`);
    await sleep(LOAD_MS);
    await Promise.all(old.map(({ process }) => ask(process, "relax")));
    await retire(cluster, extra);
  }
  return await outcomeOf(cluster, client, slow);
}

/** Starts three members that at first reach only each other, and then stops the old ones in turn, so many times. */
export async function lateRoutes(times: number): Promise<Outcome> {
  await using cluster = new Cluster({ isDurable: true, hasMemberLog: true });
  let members = await cluster.addMembers(MEMBERS, "the first start");
  const client = await cluster.startClient();
  for (let round = 1; round <= times; round++) {
    const machines = members.map(() => cluster.machines.add());
    const addRoutes = cluster.machines.withholdRoutes(machines);
    const next = await cluster.startMembers(machines, `deploy ${round}`, () => sleep(ROUTES_LATE_MS).then(addRoutes));
    await sleep(LOAD_MS);
    for (const member of members) await retire(cluster, [member]);
    members = next;
  }
  return await outcomeOf(cluster, client, []);
}

async function retire(cluster: Cluster, members: readonly Member[]): Promise<void> {
  await cluster.stopMembers(members);
  for (const { machine } of members) cluster.machines.remove(machine);
}

export async function outcomeOf(cluster: Cluster, client: Child, more: readonly string[]): Promise<Outcome> {
  // The members keep writing, so the client's final read covers only what they have acknowledged before it.
  const log = readFileSync(cluster.memberLog as string, "utf8");
  const report = (await ask(client, "end")) as Report;
  return { ...report, problems: [...problemsOf(report), ...splitsIn(log, report.pages), ...more] };
}

/** @param memberLog - see `Settings` @param pages - the final state of the client's group */
export function splitsIn(memberLog: string, pages: Report["pages"]): readonly string[] {
  const lines = memberLog.split("\n").map((line) => line.split(" "));
  const groups = new Set(lines.filter(([what]) => what === "ready").map(([, , incarnation]) => incarnation));
  const written = lines.filter(([what]) => what === "wrote");
  const lost = written.filter(([, member = "", text]) => {
    const [page, number] = [pages[member], Number(text)];
    return page === undefined || (number > page.upTo && !page.ahead.includes(number));
  });
  return [
    ...(groups.size === 1 ? [] : [`${groups.size} groups were ready`]),
    ...(lost.length === 0 ? [] : [`${lost.length} of ${written.length} writes that members acknowledged are lost`]),
  ];
}
