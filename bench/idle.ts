/**
 * Measures what three idle nodes cost: many groups compared with one, and a member compared with an etcd member. All sides run at the same time and
 * are sampled in the same windows, from outside, so that the harness does not wake them.
 */
import type { ChildProcess } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { nowUs } from "./cluster.ts";
import { type Etcd, startEtcd } from "./etcd.ts";
import { isChosen, type Layout, MissingPeer, type Plan, type Row, rowOf, WrongResult } from "./harness.ts";
import type { Host, Hosts, Part } from "./hosts.ts";
import { ETCD, ifAvailable } from "./peers.ts";
import { processorUsOf, sumOf } from "./processor.ts";

const NODES = 3;
const COUNTS = [1, 10, 100, 1_000];
const ONE_GROUP = "one idle group";
const ETCD_TARGET = { ratio: 1.2 };
const HUNDRED_GROUPS_TARGET = { ratio: 0.6 };
const FORM_DEADLINE_MS = 55_000;
/** Leaders start to spread 30 s after a start, and a node transfers about five groups per second. */
const SPREAD_DEADLINE_MS = { first: 60_000, perGroup: 500 };
/** V8 compiles and shrinks its heap for about 20 s after the last work. */
const SETTLE_MS = { usual: 30_000, quick: 2_000 };
const WINDOW_MS = { usual: 8_000, quick: 1_000 };
const MONTH_MS = 30 * 24 * 3_600_000;
const PERCENT = "processor-percent";
const UNITS = { [PERCENT]: "% of a core", "seconds-to-form": "s", "heap-mib": "MiB", sockets: "ends" } as const;

/** Three nodes that share `count` groups. */
interface Fleet {
  readonly count: number;
  readonly nodes: readonly Part[];
  readonly seconds: number;
}

/** The fleets of one build. */
interface Build {
  /** One for each size, starting with a single group. */
  readonly fleets: readonly [Fleet, ...Fleet[]];
  /** A single group whose members are inside `whileLeader`. Undefined if members are not measured individually. */
  readonly working: Fleet | undefined;
}

/** The processes that have each role. */
type Roles = Readonly<Record<"leader" | "follower" | "leader in whileLeader", readonly ChildProcess[]>>;

/** The CPU use of these processes together, in percent of a core, for each window. */
type Percents = (processes: readonly ChildProcess[]) => number[];

export async function* idle(plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  if (isChosen(plan, "traffic", false)) yield* traffic(plan, hosts);
  const counts = COUNTS.filter((count) => isChosen(plan, `groups-${count}`, count <= (plan.isQuick ? 1 : 100)));
  if (counts.length === 0) return;
  for (const layout of plan.layouts) {
    const folder = mkdtempSync(join(tmpdir(), "mosaik-bench-"));
    const hasRoles = layout === "processes" && counts.includes(1);
    let etcd: Etcd | undefined;
    try {
      if (hasRoles && plan.otherBuild === undefined) etcd = await ifAvailable(plan, ETCD, () => idleEtcd(hosts));
      const shape = { counts, layout, hasRoles, folder };
      const ours = await startBuild(hosts, shape);
      const other = plan.otherBuild && (await startBuild(plan.otherBuild.hosts, shape));
      if (!plan.isQuick) await Promise.all([...ours.fleets, ...(other?.fleets ?? [])].map(untilSpread));
      yield* compare(plan, shape, ours, other, etcd);
    } finally {
      await Promise.all([hosts.stop(), plan.otherBuild?.hosts.stop(), etcd?.stop()]);
      rmSync(folder, { recursive: true, force: true });
    }
  }
}

/** Counts all bytes on Linux's loopback interface, with their headers. So the sides run one after the other, and nothing else may use it. */
async function* traffic(plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  const etcd = await ifAvailable(plan, ETCD, () => idleEtcd(hosts));
  if (etcd === undefined) return;
  const peer = await gigabytesPerMonth(plan).finally(etcd.stop);
  const folder = mkdtempSync(join(tmpdir(), "mosaik-bench-"));
  const what = { bench: "idle", case: "traffic", unit: "GB in 30 days", better: "lower", layout: "processes" } as const;
  const row = async (metric: string): Promise<Row> =>
    rowOf({ ...what, metric, peerName: etcd.name, target: undefined }, await gigabytesPerMonth(plan), peer);
  try {
    const { nodes } = await startFleet(hosts, { layout: "processes", folder }, 1);
    yield await row("three voters");
    for (const node of nodes) await node.call("workWhileLeader");
    yield await row("three voters in whileLeader");
  } finally {
    await hosts.stop();
    rmSync(folder, { recursive: true, force: true });
  }
}

async function gigabytesPerMonth({ isQuick, repeats }: Plan): Promise<number[]> {
  const loopbackBytes = (): number => Number(/^\s*lo:\s*(\d+)/m.exec(readFileSync("/proc/net/dev", "utf8"))?.[1]);
  const pace = isQuick ? "quick" : "usual";
  await sleep(SETTLE_MS[pace]);
  const samples: number[] = [];
  while (samples.length < repeats) {
    const before = loopbackBytes();
    await sleep(WINDOW_MS[pace]);
    samples.push(((loopbackBytes() - before) / 1e9) * (MONTH_MS / WINDOW_MS[pace]));
  }
  return samples;
}

/** Starts etcd, and stops the client that waited for it. */
async function idleEtcd(hosts: Hosts): Promise<Etcd> {
  if (processorUsOf(process) === undefined) throw new MissingPeer("reading the CPU time of etcd needs /proc");
  const etcd = await startEtcd(hosts);
  await hosts.stop([etcd.client.host]);
  return etcd;
}

interface Shape {
  readonly counts: readonly number[];
  readonly layout: Layout;
  readonly hasRoles: boolean;
  readonly folder: string;
}

async function startBuild(hosts: Hosts, shape: Shape): Promise<Build> {
  const fleets: [Fleet, ...Fleet[]] = [await startFleet(hosts, shape, 1)];
  for (const count of shape.counts) if (count > 1) fleets.push(await startFleet(hosts, shape, count));
  const working = shape.hasRoles ? await startFleet(hosts, shape, 1) : undefined;
  for (const node of working?.nodes ?? []) await node.call("workWhileLeader");
  return { fleets, working };
}

async function startFleet(
  hosts: Hosts,
  { layout, folder }: Pick<Shape, "layout" | "folder">,
  count: number,
): Promise<Fleet> {
  const secret = randomBytes(24).toString("base64url");
  // A node in a separate process stores its groups on disk, as etcd does.
  const dataDir = (): string | undefined => (layout === "processes" ? mkdtempSync(join(folder, "node-")) : undefined);
  const make = (host: Host): Promise<Part> => host.make("groups", "Groups", { secret, dataDir: dataDir() });
  const nodes = await Promise.all(hosts.places(NODES, layout).map(make));
  const beganUs = nowUs();
  const addresses: string[] = [];
  for (const node of nodes) addresses.push(await node.call("create", addresses.slice(0, 1)));
  await Promise.all(nodes.map((node) => node.call("join", count, NODES, FORM_DEADLINE_MS)));
  return { count, nodes, seconds: (nowUs() - beganUs) / 1e6 };
}

/** Waits until no node leads more than its share. Until then the nodes transfer leaderships, so they are not idle. */
async function untilSpread({ count, nodes }: Fleet): Promise<void> {
  const endUs = nowUs() + 1_000 * (SPREAD_DEADLINE_MS.first + count * SPREAD_DEADLINE_MS.perGroup);
  for (;;) {
    const led = await Promise.all(nodes.map((node) => node.call<number>("ledCount")));
    if (sumOf(led) === count && Math.max(...led) <= Math.ceil(count / NODES)) return;
    if (nowUs() > endUs) throw new WrongResult(`the leaders of ${count} groups did not spread, got ${led.join(", ")}`);
    await sleep(1_000);
  }
}

async function* compare(
  plan: Plan,
  { counts, layout }: Shape,
  ours: Build,
  other: Build | undefined,
  etcd: Etcd | undefined,
): AsyncGenerator<Row> {
  const fleets = [ours, other].flatMap((build) => [...(build?.fleets ?? []), build?.working ?? []].flat());
  const hosts = fleets.flatMap((fleet) => onePerProcess(fleet).map(({ host }) => host));
  const percents = await watch(plan, hosts, etcd?.servers ?? []);
  const common = { bench: "idle", better: "lower", layout } as const;
  const ourRoles = await rolesOf(ours);
  const peerRoles = other === undefined ? etcd && (await etcdRoles(etcd)) : await rolesOf(other);
  if (ourRoles !== undefined && peerRoles !== undefined) {
    const peerName = plan.otherBuild?.name ?? etcd?.name ?? ETCD;
    const target = etcd && ETCD_TARGET;
    for (const role of Object.keys(ourRoles) as (keyof Roles)[]) {
      const each = (roles: Roles): number[] => percents(roles[role]).map((sum) => sum / roles[role].length);
      const what = {
        ...common,
        case: "groups-1",
        metric: `${PERCENT}, ${role}`,
        unit: UNITS[PERCENT],
        peerName,
        target,
      };
      yield rowOf(what, each(ourRoles), each(peerRoles));
    }
  }
  for (const [index, fleet] of ours.fleets.entries()) {
    if (!counts.includes(fleet.count)) continue;
    const own = await statsOf(fleet, percents);
    const peer = await statsOf(other?.fleets[index] ?? ours.fleets[0], percents);
    const peerName = plan.otherBuild?.name ?? ONE_GROUP;
    for (const metric of Object.keys(UNITS) as (keyof typeof UNITS)[]) {
      const hasTarget = metric === PERCENT && fleet.count === 100 && other === undefined;
      const what = { ...common, case: `groups-${fleet.count}`, metric, unit: UNITS[metric], peerName };
      yield rowOf({ ...what, target: hasTarget ? HUNDRED_GROUPS_TARGET : undefined }, own[metric], peer[metric]);
    }
  }
}

/** Lets all processes settle, and then reads their CPU time at the edges of consecutive windows. */
async function watch(
  { isQuick, repeats }: Plan,
  hosts: readonly Host[],
  servers: readonly ChildProcess[],
): Promise<Percents> {
  const read = async () => {
    const used = new Map(servers.map((server) => [server, processorUsOf(server) ?? Number.NaN]));
    // Without /proc a process has to be asked, which wakes it.
    for (const host of hosts) used.set(host.process, processorUsOf(host.process) ?? (await host.usage()).processorUs);
    return { atUs: nowUs(), used };
  };
  const pace = isQuick ? "quick" : "usual";
  await sleep(SETTLE_MS[pace]);
  const windows: Record<"from" | "to", Awaited<ReturnType<typeof read>>>[] = [];
  for (let from = await read(); windows.length < repeats; ) {
    await sleep(WINDOW_MS[pace]);
    const to = await read();
    windows.push({ from, to });
    from = to;
  }
  return (processes) =>
    windows.map(({ from, to }) => {
      const usedUs = processes.map((one) => (to.used.get(one) ?? Number.NaN) - (from.used.get(one) ?? Number.NaN));
      return (100 * sumOf(usedUs)) / (to.atUs - from.atUs);
    });
}

/** The samples of each metric, for the three nodes together. */
async function statsOf(fleet: Fleet, percents: Percents): Promise<Record<keyof typeof UNITS, number[]>> {
  const nodes = onePerProcess(fleet);
  const total = async (method: string): Promise<number> =>
    sumOf(await Promise.all(nodes.map((node) => node.call<number>(method))));
  return {
    [PERCENT]: percents(nodes.map(({ host }) => host.process)),
    "seconds-to-form": [fleet.seconds],
    "heap-mib": [await total("heapMib")],
    sockets: [await total("sockets")],
  };
}

function onePerProcess({ nodes }: Fleet): Part[] {
  return [...new Map(nodes.map((node) => [node.host, node])).values()];
}

async function rolesOf({ fleets: [single], working }: Build): Promise<Roles | undefined> {
  if (working === undefined) return undefined;
  const split = async ({ nodes }: Fleet, method: string) =>
    splitAtLeader(
      nodes.map(({ host }) => host.process),
      await Promise.all(nodes.map((node) => node.call<boolean>(method))),
    );
  return { ...(await split(single, "isLeader")), "leader in whileLeader": (await split(working, "isWorking")).leader };
}

async function etcdRoles({ servers, leaders }: Etcd): Promise<Roles> {
  const roles = splitAtLeader(servers, await leaders());
  return { ...roles, "leader in whileLeader": roles.leader };
}

function splitAtLeader(processes: readonly ChildProcess[], leads: readonly boolean[]) {
  const leader = processes.filter((_, index) => leads[index]);
  if (leader.length !== 1) throw new WrongResult(`an idle group must have one leader, got ${leader.length}`);
  return { leader, follower: processes.filter((_, index) => !leads[index]) };
}
