// What happens to relayed members over time, and next to members of the latest release.
import { deepEqual, equal, notEqual, ok } from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { kill } from "../../support/children.ts";
import { eventually } from "./eventually.ts";
import {
  Member,
  releasedBuild,
  shareEverything,
  shareGroup,
  shareStream,
  startBeacon,
  statusFrom,
  twoHomes,
} from "./member.ts";
import type { Namespaces } from "./namespaces.ts";

export async function groupSurvivesBeaconRestart(world: Namespaces, log: (step: string) => void): Promise<void> {
  const { server, left, right } = await twoHomes(world);
  let beacon = await startBeacon(server);
  // Both are voters, so every write needs the relay.
  const ada = new Member(left.host, { name: "ada", bootstrap: beacon.address, expect: 2 });
  const bob = new Member(right.host, { name: "bob", bootstrap: beacon.address, expect: 2 });
  await shareEverything(ada, bob);

  for (const isHostDown of [false, true]) {
    log(isHostDown ? "the beacon's host is down for 45 s, and closes no connection" : "the beacon restarts");
    const count = await ada.ask("increment");
    const { peerId, child } = beacon;
    if (isHostDown) server.ip("link set eth0 down");
    await kill(child);
    if (isHostDown) await sleep(45_000);
    server.ip("link set eth0 up");
    beacon = await startBeacon(server);
    notEqual(beacon.peerId, peerId);
    // The write has a timeout of 30 s.
    equal(await bob.ask("increment"), count + 1);
    log("the group serves again");
    await shareEverything(ada, bob);
    deepEqual(await ada.pathsTo(bob), [beacon.peerId]);
  }
}

export async function groupTakesDirectPath(world: Namespaces, log: (step: string) => void): Promise<void> {
  const { server, left, right } = await twoHomes(world, ["192.168.1", "192.168.2"]);
  const beacon = await startBeacon(server);
  const ada = new Member(left.host, { name: "ada", bootstrap: beacon.address, expect: 2 });
  const bob = new Member(right.host, { name: "bob", bootstrap: beacon.address, expect: 2 });
  await shareGroup(ada, bob);
  deepEqual(await ada.pathsTo(bob), [beacon.peerId]);

  log("the routers open a path, and no address changes");
  left.router.ip(`route add 192.168.2.0/24 via ${right.router.address}`);
  right.router.ip(`route add 192.168.1.0/24 via ${left.router.address}`);
  for (const { router } of [left, right]) router.nft("delete table ip router");
  await eventually(
    async () => deepEqual([await ada.pathsTo(bob), await bob.pathsTo(ada)], [["direct"], ["direct"]]),
    90_000,
  );

  log("the group no longer needs the beacon");
  await kill(beacon.child);
  await shareGroup(ada, bob);
}

export async function releasedMembersWork(world: Namespaces, log: (step: string) => void): Promise<void> {
  const build = await releasedBuild();
  const { internet, server, left, right } = await twoHomes(world);
  const beacon = await startBeacon(server, "--at", "mdns");
  const oldHost = await world.host(internet);
  const old = new Member(oldHost, { build, name: "old", bootstrap: beacon.address, expect: 3 });
  const ada = new Member(left.host, { name: "ada", bootstrap: beacon.address, expect: 3 });
  // Bob gets his first entries from the old member, and their signatures cover the relay sections.
  const bob = new Member(right.host, { name: "bob", bootstrap: `${oldHost.address}:7000`, expect: 3 });

  log("a member of the release and two new ones behind NAT form a group, and each leads it");
  await shareGroup(old, ada, bob);
  for (const leader of [old, ada, bob]) {
    await leader.ask("lead");
    await shareGroup(old, ada, bob);
  }
  await shareEverything(ada, bob);
  deepEqual([await ada.pathsTo(bob), await ada.pathsTo(old)], [[beacon.peerId], ["direct"]]);

  log("the old member shares everything with a node behind NAT");
  await shareEverything(old, ada);

  log("the old member is found through a new neighbor");
  const cyd = new Member(await world.host(internet), { name: "cyd", bootstrap: "mdns", expect: 3 });
  await Promise.all([shareGroup(cyd, old), shareStream(cyd, old)]);

  log("mosaik status reaches all of them");
  const { names } = await statusFrom(server, beacon.address);
  for (const { name } of [old, ada, bob, cyd]) ok(names.includes(name), `${name} is not among ${names}`);
}
