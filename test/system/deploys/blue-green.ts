// "Moving to a second StatefulSet" of docs/operating/kubernetes.md, with a partition between the sets at each step that it could harm.

import { setTimeout as sleep } from "node:timers/promises";
import { ask, Cluster, type Member, type Pod } from "./cluster.ts";
import { MEMBERS, type Outcome } from "./deploy.ts";
import { SECOND_SERVICE, SERVICE } from "./machines.ts";
import { outcomeOf } from "./scale-ups.ts";
import type { GroupsReport } from "./service.ts";

/** Longer than a new member ever waits for unresponsive ones before it forms a group. */
const SILENCE_MS = 65_000;
const LOAD_MS = 2_000;
const BOTH = [`${SERVICE}:4000`, `${SECOND_SERVICE}:4000`];

/** Moves a service on disk from three pods to three others. */
export async function blueGreen(): Promise<Outcome> {
  await using cluster = new Cluster({ isDurable: true, hasMemberLog: true });
  const { machines } = cluster;
  const podsOf = (service: string) => Array.from({ length: MEMBERS }, () => machines.add(service));
  const [bluePods, greenPods] = [podsOf(SERVICE), podsOf(SECOND_SERVICE)];
  const configure = (pods: typeof bluePods, podOf: (ordinal: number) => Pod): void => {
    for (const [ordinal, pod] of pods.entries()) cluster.pods.set(pod, podOf(ordinal));
  };
  const reports: GroupsReport[] = [];
  const survey = async (members: readonly Member[]): Promise<readonly GroupsReport[]> => {
    const latest = (await Promise.all(members.map(({ process }) => ask(process, "groups")))) as GroupsReport[];
    reports.push(...latest);
    return latest;
  };

  configure(bluePods, (formation) => ({ formation }));
  let blue = await cluster.startMembers(bluePods, "the first start");
  const client = await cluster.startClient({ bootstrap: BOTH });

  // Step 1. Green starts behind a partition, and both sets join a further group meanwhile.
  configure(greenPods, () => ({ formation: "never", bootstrap: BOTH, hasSecondGroup: true }));
  configure(bluePods, (formation) => ({ formation, hasSecondGroup: true }));
  let heal = machines.partition(greenPods);
  const green = cluster.launchMembers(greenPods);
  await Promise.all(blue.map(({ process }) => ask(process, "join-second-group")));
  await sleep(SILENCE_MS);
  const formedTwice = splitGroupsIn(await survey([...blue, ...green]));
  if (formedTwice.length > 0) return await outcomeOf(cluster, client, formedTwice);
  heal();
  await cluster.untilReady(green, "green's start");

  // Step 2 behind a partition: the votes cannot move, so the check of step 3 fails, and blue has to return.
  await ask(client, "full-stop");
  heal = machines.partition(greenPods);
  await cluster.stopMembers(blue);
  const problems = holdAllVotes(await survey(green)) ? ["green had all votes although it could not reach blue"] : [];
  heal();
  blue = await cluster.startMembers(bluePods, "blue's return");
  await Promise.all(green.map(({ process }) => ask(process, "until-online")));
  await ask(client, "read");
  await ask(client, "back");
  await sleep(LOAD_MS);

  // Steps 2 and 3.
  await cluster.stopMembers(blue);
  for (const pod of bluePods) machines.remove(pod);
  if (!holdAllVotes(await survey(green))) problems.push("blue has stopped, and still has a vote");

  // Step 4.
  configure(greenPods, (formation) => ({ formation, bootstrap: BOTH.slice(1), hasSecondGroup: true }));
  const whileDown = (): Promise<unknown> => ask(client, "read");
  await survey(await cluster.roll(green, "green's update", { isReplacement: false, whileDown }));
  await sleep(LOAD_MS);
  return await outcomeOf(cluster, client, [...problems, ...splitGroupsIn(reports)]);
}

function holdAllVotes(reports: readonly GroupsReport[]): boolean {
  const peers = reports.map(({ peer }) => peer);
  const groups = reports.flatMap(({ groups }) => groups);
  return groups.every(({ voters }) => voters.length >= MEMBERS && voters.every((voter) => peers.includes(voter)));
}

export function splitGroupsIn(reports: readonly GroupsReport[]): readonly string[] {
  const groups = reports.flatMap(({ groups }) => groups).filter(({ incarnation }) => incarnation !== undefined);
  return [...new Set(groups.map(({ id }) => id))].flatMap((id) => {
    const { size } = new Set(groups.filter((group) => group.id === id).map(({ incarnation }) => incarnation));
    return size === 1 ? [] : [`group ${id} was formed ${size} times`];
  });
}
