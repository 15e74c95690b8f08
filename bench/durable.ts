/** Measures durable 256-byte writes and linearizable reads on three processes, compared with etcd and a raw round trip. */
import { type EtcdGo, startEtcdGo } from "./etcd.ts";
import {
  type Case,
  isChosen,
  type Meter,
  measure,
  type Plan,
  type Row,
  type Target,
  warmUpByTime,
  warmUpMs,
} from "./harness.ts";
import type { Hosts } from "./hosts.ts";
import { ETCD_GO, ifAvailable, RAW_TLS, rawPingPong } from "./peers.ts";
import { meterOf } from "./processor.ts";
import { type DurableGroup, durableGroup, type Peers, startPeers } from "./stores.ts";

interface Operation {
  readonly bench: string;
  readonly name: string;
  /** The method of our members and of etcd's clients. */
  readonly call: "puts" | "gets";
  readonly durationMs: number;
  /** Targets as ratios to the figure of etcd with its Node client. */
  readonly targets: readonly {
    readonly inFlight: number;
    readonly leader?: Target | undefined;
    readonly follower?: Target | undefined;
  }[];
}

const WARM_UP_IN_FLIGHT = 64;

const WRITES: Operation = {
  bench: "group-durable",
  name: "writes of 256 B",
  call: "puts",
  durationMs: 800,
  targets: [{ inFlight: 1, leader: { ratio: 1.5 } }, { inFlight: 64 }, { inFlight: 256, leader: { ratio: 15 } }],
};

const READS: Operation = {
  bench: "reads",
  name: "strong reads",
  call: "gets",
  durationMs: 600,
  targets: [{ inFlight: 1 }, { inFlight: 64 }, { inFlight: 256, leader: { ratio: 50 }, follower: { ratio: 50 } }],
};

export const groupDurable = (plan: Plan, hosts: Hosts): AsyncGenerator<Row> => run(WRITES, plan, hosts);
export const reads = (plan: Plan, hosts: Hosts): AsyncGenerator<Row> => run(READS, plan, hosts);

async function* run(operation: Operation, plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  if (!plan.layouts.includes("processes")) return;
  const etcdGo = plan.otherBuild === undefined ? await ifAvailable(plan, ETCD_GO, () => startEtcdGo(hosts)) : undefined;
  const peers = { ...(await startPeers(plan, hosts)), etcdGo };
  const group = await durableGroup(hosts);
  try {
    // Reads need some earlier writes, so that there is something to read.
    const warmUps = [
      ...[group.leader, peers.other?.leader, group.follower, peers.other?.follower, peers.etcd?.client].map(
        (writer) => async (ms: number) => writer?.call("puts", WARM_UP_IN_FLIGHT, ms),
      ),
      async (ms: number) => etcdGo?.client.call("puts", "leader", WARM_UP_IN_FLIGHT, ms),
      async (ms: number) => peers.raw && rawPingPong(peers.raw, ms),
    ];
    await warmUpByTime(warmUps, warmUpMs(plan), (warmUp, ms) => warmUp(ms));
    for (const what of cases(operation, plan, peers, group)) {
      if (!isChosen(plan, what.case)) continue;
      await what.ours(); // to warm up
      await what.peer();
      yield await measure(what, plan.repeats);
    }
  } finally {
    await group.close();
    await peers.other?.close();
    await peers.etcd?.stop();
    await etcdGo?.stop();
  }
}

function cases(
  operation: Operation,
  { isQuick }: Plan,
  { raw, etcd, etcdGo, other }: Peers & { readonly etcdGo: EtcdGo | undefined },
  sides: DurableGroup,
): Case[] {
  const { bench, call, name } = operation;
  const durationMs = isQuick ? 200 : operation.durationMs;
  const common = { bench, unit: "1/s", better: "higher", layout: "processes" } as const;
  return operation.targets.flatMap(({ inFlight, ...targets }) =>
    (["leader", "follower"] as const).flatMap((role) => {
      const ours = {
        ...common,
        case: `in-flight-${inFlight}`,
        metric: `${name}, ${role}`,
        ours: () => sides[role].call<number>(call, inFlight, durationMs),
      };
      const metered = (peer: Meter) => ({ ...ours, meters: { ours: sides.meter, peer } });
      const beside: Case[] = [];
      if (other !== undefined) {
        const peer = (): Promise<number> => other[role].call(call, inFlight, durationMs);
        beside.push({ ...metered(other.meter), peerName: other.name, target: undefined, peer });
      }
      if (etcdGo !== undefined) {
        const peer = (): Promise<number> => etcdGo.client.call(call, role, inFlight, durationMs);
        beside.push({ ...metered(etcdGo.meter), peerName: etcdGo.name, target: undefined, peer });
      }
      if (etcd !== undefined) {
        const peer = (): Promise<number> => etcd.client.call(call, inFlight, durationMs);
        beside.push({
          ...metered(meterOf([etcd.client], etcd.servers)),
          peerName: etcd.name,
          target: targets[role],
          peer,
        });
      }
      if (raw !== undefined && role === "leader") {
        const peer = async (): Promise<number> => 1_000_000 / (await rawPingPong(raw, durationMs / 4));
        beside.push({ ...metered(raw.meter), peerName: `${RAW_TLS} ping-pong`, target: undefined, peer });
      }
      return beside;
    }),
  );
}
