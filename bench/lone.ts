/** Measures one operation at a time on a follower, as most requests of an application run: over loopback, and with a delay on every link. */
import { DELAY_US, type DelayedLinks, type Route, startDelayedLinks } from "./delay.ts";
import {
  caseName,
  isChosen,
  loneCounts,
  type Meter,
  measure,
  type Plan,
  type Row,
  UNTIMED_MS,
  type Warmth,
  warmUpByCount,
} from "./harness.ts";
import type { Hosts } from "./hosts.ts";
import { type JobSide, startBullmq, startJobGroup } from "./job-sides.ts";
import { KEPT_JOBS, MAX_BYTES, timeLoneJobs } from "./jobs.ts";
import { type KeyedSide, keyedGroup, serverSide } from "./keyed-sides.ts";
import { BULLMQ, ifAvailable, REDIS_REPLICATED, REDLOCK, rawPair, rawPingPong } from "./peers.ts";
import { startRedlock, startReplicatedRedis } from "./redis.ts";

/** One system, ready for the operations that it is compared on. */
interface Side {
  readonly name: string;
  readonly meter: Meter;
  /** Repeats the operation. @returns the microseconds that one takes */
  time(operation: Operation, count: number): Promise<number>;
  close(): Promise<void>;
}

type Start = (hosts: Hosts, route: Route | undefined) => Promise<Side>;

interface Operation {
  readonly name: string;
  readonly metric: string;
  /** The method of `nodes/keyed.mjs`. Jobs have none. */
  readonly call?: "sets" | "locks" | "sessionUpdates";
  readonly peer: keyof typeof PEERS;
  /** The fewest one-way messages that any side waits for. */
  readonly hops: number;
  readonly goals?: { readonly loopback: number; readonly delay: number };
}

const PEERS = {
  [REDIS_REPLICATED]: async (hosts, route) => keyed(serverSide(await startReplicatedRedis(hosts, "memory", route))),
  [REDLOCK]: async (hosts, route) => keyed(serverSide(await startRedlock(hosts, route))),
  [BULLMQ]: async (hosts, route) => queued(await startBullmq(hosts, "memory", KEPT_JOBS, route)),
} satisfies Record<string, Start>;

const startKeyed: Start = async (hosts, route) => keyed(await keyedGroup(hosts, "memory", {}, route));
const startQueued: Start = async (hosts, route) => queued(await startJobGroup(hosts, "memory", MAX_BYTES, route));

const OPERATIONS: readonly Operation[] = [
  {
    name: "set",
    metric: "set, p50",
    call: "sets",
    peer: REDIS_REPLICATED,
    hops: 2,
    goals: { loopback: 0.7, delay: 1.8 },
  },
  {
    name: "lock",
    metric: "lock and unlock, p50",
    call: "locks",
    peer: REDLOCK,
    hops: 4,
    goals: { loopback: 0.7, delay: 1 },
  },
  { name: "session", metric: "load and save a session, p50", call: "sessionUpdates", peer: REDIS_REPLICATED, hops: 4 },
  { name: "job", metric: "one job of a backlog, mean", peer: BULLMQ, hops: 2, goals: { loopback: 0.7, delay: 1 } },
];

export async function* lone(plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  if (!plan.layouts.includes("processes")) return;
  const chosen = (suffix: string): Operation[] => OPERATIONS.filter(({ name }) => isChosen(plan, name + suffix));
  // Operations share code, so each cold one needs new processes.
  for (const operation of chosen("-cold")) yield* compare(plan, hosts, [operation], "cold");
  yield* compare(plan, hosts, chosen(""), "warm");
  if (chosen("-delay").length === 0) return;
  const links = await startDelayedLinks(hosts);
  await printRoundTrip(hosts, links);
  yield* compare(plan, hosts, chosen("-delay"), "warm", links);
}

async function printRoundTrip(hosts: Hosts, links: DelayedLinks): Promise<void> {
  const pair = await rawPair(hosts, "processes");
  await links.setDelay(DELAY_US);
  const us = await rawPingPong({ ...pair, port: await links.route(pair.port) }, 500);
  await links.setDelay(0);
  console.error(`a bare TLS round trip over a delayed link takes ${Math.round(us)} us (p50)`);
}

async function* compare(
  plan: Plan,
  hosts: Hosts,
  operations: readonly Operation[],
  warmth: Warmth,
  links?: DelayedLinks,
): AsyncGenerator<Row> {
  const { otherBuild } = plan;
  const started: Side[] = [];
  const startingOnce = (where: Hosts): ((start: Start) => Promise<Side>) => {
    const sides = new Map<Start, Side>();
    return async (start) => {
      const side = sides.get(start) ?? (await start(where, links?.route));
      if (!sides.has(start)) started.push(side);
      sides.set(start, side);
      return side;
    };
  };
  const [ourSide, peerSide] = [startingOnce(hosts), startingOnce(otherBuild?.hosts ?? hosts)];
  try {
    for (const operation of operations) {
      const startGroup = operation.call === undefined ? startQueued : startKeyed;
      const peer =
        otherBuild === undefined
          ? await ifAvailable(plan, operation.peer, () => peerSide(PEERS[operation.peer]))
          : { ...(await peerSide(startGroup)), name: otherBuild.name };
      if (peer !== undefined) yield await measureOne(plan, operation, [await ourSide(startGroup), peer], warmth, links);
    }
  } finally {
    for (const side of started) await side.close();
    await Promise.all([hosts.stop(), otherBuild?.hosts.stop()]);
  }
}

async function measureOne(
  plan: Plan,
  operation: Operation,
  [ours, peer]: readonly [Side, Side],
  warmth: Warmth,
  links?: DelayedLinks,
): Promise<Row> {
  const counts = loneCounts(plan, warmth);
  await warmUpByCount([ours, peer], counts.warmUp, (side, count) => side.time(operation, count));
  await links?.setDelay(DELAY_US);
  const count = links === undefined ? counts.sample : Math.ceil(counts.sample / 4);
  const hasGoal = plan.otherBuild === undefined && warmth === "warm";
  const row = await measure(
    {
      bench: "lone",
      case: links === undefined ? caseName(operation.name, warmth) : `${operation.name}-delay`,
      metric: `${operation.metric}, follower`,
      unit: "us",
      better: "lower",
      peerName: peer.name,
      layout: "processes",
      target: undefined,
      goal: hasGoal ? operation.goals?.[links === undefined ? "loopback" : "delay"] : undefined,
      meters: { ours: ours.meter, peer: peer.meter },
      ours: () => ours.time(operation, count),
      peer: () => peer.time(operation, count),
    },
    plan.repeats,
  );
  await links?.setDelay(0);
  if (links !== undefined && Math.min(row.ours, row.peer) < operation.hops * DELAY_US) {
    throw new Error(
      `${row.case} took ${row.ours} and ${row.peer} us for ${operation.hops} hops, so a link has no delay`,
    );
  }
  return row;
}

function keyed({ name, meter, clients, close }: KeyedSide): Side {
  const time: Side["time"] = ({ call }, count) => clients.follower.call(call as string, 1, UNTIMED_MS, count);
  return { name, meter, time, close };
}

function queued(side: JobSide): Side {
  const { name, close } = side.processes;
  return { name, meter: side.meter, time: (_, count) => timeLoneJobs(side, count), close };
}
