// Hole punching between real NATs.
import { deepEqual, ok } from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { kill } from "../../support/children.ts";
import { eventually } from "./eventually.ts";
import { Member, releasedBuild, shareEverything, shareGroup, startBeacon, twoHomes } from "./member.ts";
import type { Namespaces, RouterKind } from "./namespaces.ts";

type Log = (step: string) => void;

const HOME: RouterKind = { keepsPorts: true, unsolicited: "drop" };

async function startPair(world: Namespaces, routers: readonly [RouterKind, RouterKind]) {
  const homes = await twoHomes(world, undefined, routers);
  const beacon = await startBeacon(homes.server, "--punch");
  const ada = new Member(homes.left.host, { name: "ada", bootstrap: beacon.address, expect: 2 });
  const bob = new Member(homes.right.host, { name: "bob", bootstrap: beacon.address, expect: 2 });
  await shareGroup(ada, bob);
  return { ...homes, beacon, ada, bob };
}

function whenPunched(one: Member, other: Member, withinMs: number): Promise<void> {
  const paths = () => Promise.all([one.pathsTo(other), other.pathsTo(one)]);
  return eventually(async () => deepEqual(await paths(), [["direct"], ["direct"]]), withinMs);
}

async function attempts(result: string, ...members: readonly Member[]): Promise<number> {
  const counts = await Promise.all(members.map((member) => member.ask("punches", result)));
  return counts.reduce((sum, count) => sum + count);
}

export async function nodesPunchPastResettingRouter(world: Namespaces, log: Log): Promise<void> {
  const { beacon, ada, bob } = await startPair(world, [HOME, { keepsPorts: true, unsolicited: "reset" }]);
  await whenPunched(ada, bob, 30_000);
  log(`connected after ${await attempts("failed", ada, bob)} failed attempts, and the beacon dies`);
  await kill(beacon.child);
  await shareEverything(ada, bob);
}

export async function randomPortsStayRelayed(world: Namespaces, log: Log): Promise<void> {
  const { beacon, ada, bob } = await startPair(world, [HOME, { keepsPorts: false, unsolicited: "drop" }]);
  const term = await ada.ask("term");
  await eventually(async () => {
    await shareEverything(ada, bob);
    // Groups, services and streams each make their own attempts, so the fourth is a retry.
    ok((await attempts("failed", ada, bob)) >= 4);
  }, 30_000);
  log("an attempt and its retry have failed");
  deepEqual([await ada.pathsTo(bob), await ada.ask("term")], [[beacon.peerId], term]);
}

export async function punchedLinksSurviveNewAddress(world: Namespaces, log: Log): Promise<void> {
  const { left, right, ada, bob } = await startPair(world, [HOME, HOME]);
  for (const [at, { router }] of [left, right].entries()) {
    await whenPunched(ada, bob, 30_000);
    // A relay link that has only just connected would wait longer before it connects again.
    await sleep(10_000);
    // Linux forgets the connections of a NAT when its address is removed.
    router.ip(`address delete ${router.address}/24 dev eth0`, `address add 198.51.100.${100 + at}/24 dev eth0`);
    const startMs = performance.now();
    await Promise.all([ada.ask("increment"), bob.ask("increment")]);
    const pauseMs = Math.round(performance.now() - startMs);
    log(`writes resume ${pauseMs} ms after a router got a new address`);
    // This includes an election. The keep-alive alone would take eight seconds.
    ok(pauseMs < 6_000);
    await shareEverything(ada, bob);
  }
  await whenPunched(ada, bob, 30_000);
}

export async function releasedNodePunches(world: Namespaces): Promise<void> {
  const build = await releasedBuild();
  const { server, left, right } = await twoHomes(world, undefined, [HOME, HOME]);
  const beacon = await startBeacon(server, "--punch");
  const old = new Member(left.host, { build, name: "old", bootstrap: beacon.address, expect: 2 });
  const ada = new Member(right.host, { name: "ada", bootstrap: beacon.address, expect: 2 });
  await shareEverything(old, ada);
  await whenPunched(old, ada, 30_000);
  await kill(beacon.child);
  await shareEverything(old, ada);
}
