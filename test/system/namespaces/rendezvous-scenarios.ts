// The DHT against libtorrent, and mDNS against Avahi's reflector.
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { LIMITS } from "../../../src/env/index.ts";
import { kill, linesOf } from "../../support/children.ts";
import { findAvahi, findLibtorrent } from "../tools/programs.ts";
import { eventually } from "./eventually.ts";
import { Member, recordsFrom, releasedBuild, SECRET, shareGroup, startBeacon, statusFrom } from "./member.ts";
import type { Host, Namespaces } from "./namespaces.ts";

type Log = (step: string) => void;

const REFLECTOR_CONFIG = `[server]
use-ipv6=no
enable-dbus=no
[wide-area]
enable-wide-area=no
[publish]
disable-publishing=yes
[reflector]
enable-reflector=yes
`;

/** Avahi needs its user and a folder in /run, so it gets private mounts for both. */
const RUN_AVAHI = `mount -t tmpfs none /run
echo avahi:x:0:0::/:/bin/false > /run/passwd && mount --bind /run/passwd /etc/passwd
echo avahi:x:0: > /run/group && mount --bind /run/group /etc/group
printf %s "$1" > /run/avahi.conf
exec "$0" --file /run/avahi.conf --no-drop-root --no-chroot --no-rlimits 2>&1`;

/** A router that rejects node ids which violate BEP 42. Private addresses are exempt. */
async function privateDht(world: Namespaces) {
  const lan = await world.lan("198.51.100");
  const server = await world.host(lan);
  const bootstrap = `dht:${server.address}:6881`;
  const startRouter = async () => {
    const args = ["test/system/namespaces/libtorrent-dht.py", server.address, "1", "--enforce-ids"];
    const child = server.spawn(findLibtorrent().path, args, { stdio: ["pipe", "pipe", "inherit"] });
    await once(linesOf(child), "line", { signal: AbortSignal.timeout(60_000) });
    return child;
  };
  const member = async (name: string, more: { bootstrap?: string; build?: string } = {}) =>
    new Member(await world.host(lan), { name, bootstrap, expect: 1, ...more });
  return { lan, server, bootstrap, router: await startRouter(), startRouter, member };
}

function meet(...members: readonly Member[]): Promise<void> {
  return eventually(async () => {
    for (const member of members) equal(await member.ask("peerCount"), members.length - 1);
  }, 90_000);
}

async function problemOf(member: Member): Promise<string> {
  return (await member.ask("status")).problems.find(({ code }) => code === "no-bootstrap")?.message ?? "";
}

export async function groupSurvivesRouterRestart(world: Namespaces, log: Log): Promise<void> {
  const { router, startRouter, member } = await privateDht(world);
  const ada = await member("ada");
  await ada.ask("online");
  log("the first node has formed the group");
  await shareGroup(ada, await member("bob"));
  // By then the nodes seldom read all slots.
  await sleep(45_000);
  log("the router restarts empty");
  await kill(router, "SIGKILL");
  await startRouter();
  equal(await (await member("cyd")).ask("increment"), 5);
}

export async function deadRecordsAreDisplaced(world: Namespaces, log: Log): Promise<void> {
  const { lan, bootstrap, member } = await privateDht(world);
  const beacons = [];
  while (beacons.length < LIMITS.dhtSlots) beacons.push(await startBeacon(await world.host(lan), "--at", bootstrap));
  await eventually(async () => {
    await sleep(5_000);
    equal((await recordsFrom(await world.host(lan), bootstrap)).length, LIMITS.dhtSlots);
  }, 180_000);
  log("the relays that hold all slots are killed");
  await Promise.all(beacons.map(({ child }) => kill(child, "SIGKILL")));
  await meet(await member("ada"), await member("bob"));
}

export async function nodesMeetWithRouterDown(world: Namespaces): Promise<void> {
  const { server, bootstrap, member } = await privateDht(world);
  const both = { bootstrap: `${bootstrap} dht:${server.address}:6882` };
  const ada = await member("ada", both);
  await eventually(async () => match(await problemOf(ada), /check the router at [\d.]+:6882/));
  await shareGroup(await member("bob", both), ada);
}

export async function fourNodesAreNotBanned(world: Namespaces, log: Log): Promise<void> {
  const { lan, server, bootstrap } = await privateDht(world);
  server.nft(`table ip traffic {
    chain input { type filter hook input priority filter; udp dport 6881 counter; }
    chain output { type filter hook output priority filter; udp sport 6881 counter; }
  }`);
  const home = await world.nat(lan, "192.168.1");
  const members: Member[] = [];
  for (const name of ["ada", "bob", "cyd", "dan"])
    members.push(new Member(await world.host(home.lan), { name, bootstrap, expect: 4 }));
  const samples = [trafficAt(server)];
  for (const secrets of [[SECRET], [SECRET, `next to ${SECRET}`], [`next to ${SECRET}`]]) {
    await Promise.all(members.map((member) => member.ask("setSecrets", secrets)));
    for (const endMs = Date.now() + 25_000; Date.now() < endMs; await sleep(500)) samples.push(trafficAt(server));
  }
  const peakOf = (field: "packets" | "bytes"): number =>
    Math.max(
      ...samples.map((to) => to[field] - (samples.find(({ fromMs }) => to.toMs - fromMs < 10_000) ?? to)[field]),
    );
  log(`at most ${peakOf("packets")} packets and ${peakOf("bytes")} bytes of replies in 10 s`);
  ok(peakOf("packets") > 0 && peakOf("packets") < 50 && peakOf("bytes") < 8_192);
  await meet(...members);
  deepEqual(await Promise.all(members.map(problemOf)), ["", "", "", ""]);
}

/** The packets that the router has received, and the bytes that it has sent, without IP and UDP headers. */
function trafficAt(server: Host) {
  const fromMs = Date.now();
  const [input, output] = server.run("nft", ["list table ip traffic"]).matchAll(/packets (\d+) bytes (\d+)/g);
  return {
    fromMs,
    toMs: Date.now(),
    packets: Number(input?.[1]),
    bytes: Number(output?.[2]) - 28 * Number(output?.[1]),
  };
}

export async function releasedNodeMeetsThroughDht(world: Namespaces): Promise<void> {
  const build = await releasedBuild();
  const { member } = await privateDht(world);
  const old = await member("old", { build });
  await old.ask("online");
  await shareGroup(await member("new"), old);
}

export async function nodesMeetThroughReflector(world: Namespaces, log: Log): Promise<void> {
  const [office, lab] = [await world.lan("10.0.1"), await world.lan("10.0.2")];
  const router = await world.host(office, lab);
  router.run("sh", ["-c", "echo 1 > /proc/sys/net/ipv4/ip_forward"]);
  const [left, right] = [await world.host(office), await world.host(lab)];
  left.ip("route add 10.0.2.0/24 via 10.0.1.2");
  right.ip("route add 10.0.1.0/24 via 10.0.2.2");
  const { path, env } = findAvahi();
  const avahi = router.spawn("unshare", ["--mount", "sh", "-ec", RUN_AVAHI, path, REFLECTOR_CONFIG], { env });
  let output = "";
  for (const stream of [avahi.stdout, avahi.stderr]) stream?.on("data", (text) => (output += text));
  await eventually(() => match(output, /startup complete/), 20_000);
  const ada = new Member(left, { name: "ada", bootstrap: "mdns", expect: 1 });
  equal(await ada.ask("increment"), 1);
  log("a command, which announces nothing, finds a node that Avahi has cached");
  deepEqual((await statusFrom(right, "mdns")).names, ["ada"]);
  equal(await new Member(right, { name: "bob", bootstrap: "mdns", expect: 1 }).ask("increment"), 2);
}

export async function unusableLanIsReported(world: Namespaces): Promise<void> {
  const lan = await world.lan("169.254.1");
  const [linkLocal, ipv6] = [await world.host(lan), await world.host(lan)];
  ipv6.ip("address flush dev eth0", "address add fd00::2/64 dev eth0 nodad");
  for (const [host, bootstrap, cause] of [
    [linkLocal, "mdns", /link-local/],
    [ipv6, "mdns", /eth0 has only IPv6/],
    [await world.host(), "dht:198.51.100.1:6881", /cannot send UDP over IPv4.*ENETUNREACH/],
  ] as const) {
    const member = new Member(host, { name: "ada", bootstrap, expect: 1 });
    await eventually(async () => match(await problemOf(member), cause));
  }
}
