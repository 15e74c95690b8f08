import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { Report } from "./client.ts";
import { ask, Cluster } from "./cluster.ts";
import { MEMBERS, type Outcome, problemsOf } from "./deploy.ts";

const MEMBERS_MAX = 10;
/** Lets the members take jobs, so that the next SIGTERM finds them running. */
const LOAD_MS = 3_000;

/** Scales a service on disk from three members to ten and back, deploys it so many times, and then stops and starts all of it. */
export async function autoscale(times: number): Promise<Outcome> {
  await using cluster = new Cluster({ isDurable: true, hasJobs: true });
  let members = await cluster.addMembers(MEMBERS, "the first start");
  const client = await cluster.startClient();

  const extra = await cluster.addMembers(MEMBERS_MAX - MEMBERS, "the scale-up");
  await sleep(LOAD_MS);
  await cluster.stopMembers(extra);
  for (const { machine } of extra) cluster.machines.remove(machine);

  // A restart is faster than the client's timeout, so it would hide a lost quorum.
  const whileDown = (): Promise<unknown> => ask(client, "read");
  for (let deploys = 1; deploys <= times; deploys++)
    members = await cluster.roll(members, `deploy ${deploys}`, { isReplacement: false, whileDown });

  await sleep(LOAD_MS);
  await ask(client, "full-stop");
  await cluster.stopMembers(members);
  const machines = members.map(({ machine }) => machine);
  await cluster.startMembers(machines, "the start after the full stop");
  await ask(client, "back");
  await sleep(LOAD_MS);

  const report = (await ask(client, "end")) as Report;
  const jobLog = readFileSync(cluster.jobLog as string, "utf8");
  return { ...report, problems: [...problemsOf(report), ...repeatedJobsIn(jobLog)] };
}

/** @param jobLog - has a line with the job's number for each start of a handler */
export function repeatedJobsIn(jobLog: string): readonly string[] {
  const starts = new Map<string, number>();
  for (const job of jobLog.trimEnd().split("\n")) starts.set(job, (starts.get(job) ?? 0) + 1);
  return [...starts].filter(([, count]) => count > 1).map(([job, count]) => `job ${job} ran ${count} times`);
}
