/** Measures a follower's burst of writes on loopback while one of three members runs long tasks, next to another build. */
import { type MemberKind, makeCluster } from "./cluster.ts";
import { isChosen, MissingPeer, type Plan, type Row, rowOf, WrongResult } from "./harness.ts";
import type { Host, Hosts, Part } from "./hosts.ts";
import { sumOf } from "./processor.ts";

const MEMBERS = 3;
const VALUE_BYTES = 10_000;
/** The default of a write, which an application's burst has to meet. */
const TIMEOUT_MS = 10_000;
/** A writer without long tasks serves requests of this length. */
const REQUEST_MS = 20;
const WARM_UP_WRITES = 2_000;

type Role = "leader" | "follower";

interface Load {
  readonly case: string;
  readonly megabytes: number;
  /** The busy follower is also the writer. */
  readonly busy: Role;
  readonly taskMs: number;
}

const LOADS: readonly Load[] = [
  { case: "4mb-busy-leader", megabytes: 4, busy: "leader", taskMs: 400 },
  { case: "10mb-busy-leader", megabytes: 10, busy: "leader", taskMs: 200 },
  { case: "50mb-busy-leader", megabytes: 50, busy: "leader", taskMs: 100 },
  { case: "4mb-busy-follower", megabytes: 4, busy: "follower", taskMs: 500 },
];

interface Sample {
  readonly ms: number;
  readonly failed: number;
}

export async function* busyBurst(plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  const { otherBuild } = plan;
  if (otherBuild === undefined) throw new MissingPeer("this benchmark compares two builds: add `--against VERSION`");
  const loads = LOADS.filter((load) => isChosen(plan, load.case));
  if (!plan.layouts.includes("processes") || loads.length === 0) return;
  const places = { ours: hosts.places(MEMBERS, "processes"), peer: otherBuild.hosts.places(MEMBERS, "processes") };
  if (!plan.isQuick) for (const side of Object.values(places)) await warmUp(side);
  for (const load of loads) {
    const count = (load.megabytes * 1e6) / VALUE_BYTES / (plan.isQuick ? 10 : 1);
    const [ours, peer]: [Sample[], Sample[]] = [[], []];
    for (let repeat = 0; repeat < plan.repeats; repeat++) {
      ours.push(await sample(places.ours, load, count));
      peer.push(await sample(places.peer, load, count));
    }
    yield* rowsOf(load, otherBuild.name, ours, peer);
  }
}

function rowsOf(load: Load, peerName: string, ours: readonly Sample[], peer: readonly Sample[]): Row[] {
  const common = { bench: "busy-burst", case: load.case, better: "lower", layout: "processes", peerName } as const;
  // A build that rejects writes early must not look fast.
  const timeOf = ({ ms, failed }: Sample): number => (failed > 0 ? Math.max(ms, TIMEOUT_MS) : ms);
  const time = { ...common, metric: "time", unit: "ms", target: { ratio: 0.8 } };
  // A median would hide a rare failure, so these are sums. The ratio adds one to both, because they are usually 0.
  const failedOf = (samples: readonly Sample[]): number => sumOf(samples.map(({ failed }) => failed));
  const failures = { ...common, metric: "failed", unit: "writes", target: { ours: 1 } };
  const failed = { ours: failedOf(ours), peer: failedOf(peer) };
  return [
    rowOf(time, ours.map(timeOf), peer.map(timeOf)),
    { ...rowOf(failures, [failed.ours + 1], [failed.peer + 1]), ...failed, repeats: ours.length },
  ];
}

function warmUp(places: readonly Host[]): Promise<Sample> {
  return withGroup(places, ({ follower }) => follower.call("burst", WARM_UP_WRITES, VALUE_BYTES, TIMEOUT_MS));
}

function sample(places: readonly Host[], load: Load, count: number): Promise<Sample> {
  return withGroup(places, async (roles, members) => {
    const [busy, writer] = [roles[load.busy], roles.follower];
    // A running service has already measured its links.
    await writer.call("burst", 1, 2 * VALUE_BYTES, TIMEOUT_MS);
    if (writer !== busy) await writer.call("startTasks", REQUEST_MS);
    await busy.call("startTasks", load.taskMs);
    const result = await writer.call<Sample>("burst", count, VALUE_BYTES, TIMEOUT_MS);
    await Promise.all(members.map((member) => member.call("stopTasks")));
    const acknowledged = count - result.failed;
    const size = Math.min(...(await Promise.all(members.map((member) => member.call<number>("size")))));
    if (size < acknowledged) throw new WrongResult(`a member has ${size} of ${acknowledged} acknowledged writes`);
    return result;
  });
}

/** Forms a new group in running processes, so that no sample inherits a backlog. Only its first member may lead. */
async function withGroup<T>(
  places: readonly Host[],
  use: (roles: Readonly<Record<Role, Part>>, members: readonly Part[]) => Promise<T>,
): Promise<T> {
  const kindOf = (number: number): MemberKind => ({
    module: "busy-burst",
    part: "BusyMember",
    options: { leadership: number === 0 ? "normal" : "never" },
  });
  const cluster = await makeCluster(places, kindOf);
  const [leader, follower] = cluster.members as [Part, Part];
  const result = await use({ leader, follower }, cluster.members);
  // The leader closes last, because it would wait for a successor.
  for (const member of cluster.members.toReversed()) await member.call("close");
  return result;
}
