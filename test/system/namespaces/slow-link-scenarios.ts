// Bulk writes between voters whose uplinks carry 20 Mbit/s.
import { deepEqual, equal, ok } from "node:assert/strict";
import { Member, releasedBuild, shareGroup } from "./member.ts";
import type { Namespaces } from "./namespaces.ts";

/** @param builds - the main file of each member's release, or undefined for the current source */
async function slowGroup(world: Namespaces, builds: readonly (string | undefined)[]): Promise<readonly Member[]> {
  const lan = await world.lan("10.0.1");
  const members: Member[] = [];
  for (const [at, build] of builds.entries()) {
    const host = await world.host(lan);
    host.limitUplink(20);
    const settings = { name: `member-${at}`, bootstrap: "10.0.1.2:7000", expect: builds.length };
    members.push(new Member(host, build === undefined ? settings : { ...settings, build }));
  }
  await Promise.all(members.map((member) => member.ask("online")));
  return members;
}

export async function leaderJobRunsOnce(world: Namespaces, log: (step: string) => void): Promise<void> {
  const members = await slowGroup(world, [undefined, undefined, undefined]);
  const [leader, follower] = members as [Member, Member];
  await leader.ask("lead");
  await shareGroup(...members);
  const term = await leader.ask("term");

  log("a `whileLeader` job writes 4 MB in small values, and then in large ones");
  equal(await leader.ask("writeBlobsWhileLeader", 400, 10_000), 1);
  equal(await leader.ask("writeBlobsWhileLeader", 4, 1_000_000), 1);

  log("a follower writes 5 MB");
  const before = await follower.ask("sentBytes");
  await follower.ask("writeBlobs", 500, 10_000);
  const sent = (await follower.ask("sentBytes")) - before;
  ok(sent < 1.2 * 5_000_000, `it sent ${sent} bytes`);
  for (const member of members) deepEqual([await member.ask("countBlobs"), await member.ask("term")], [500, term]);
}

export async function releasedMembersServeOnSlowLinks(world: Namespaces, log: (step: string) => void): Promise<void> {
  const build = await releasedBuild();
  const members = await slowGroup(world, [build, undefined, undefined]);
  const [old, ada] = members as [Member, Member];
  let count = 200;
  for (const [leader, writer] of [
    [old, old],
    [old, ada],
    [ada, ada],
    [ada, old],
  ] as const) {
    log(`${leader === old ? "the old" : "a new"} member leads, and ${writer === old ? "the old" : "a new"} one writes`);
    await leader.ask("lead");
    await writer.ask("writeBlobs", ++count, 10_000);
    for (const member of members) equal(await member.ask("countBlobs"), count);
    await shareGroup(...members);
  }
}
