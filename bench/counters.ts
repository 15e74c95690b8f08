/** Durable counters over HTTP, each call with a new idempotency key: a state machine on three members, compared with Restate. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { closeCluster, makeCluster } from "./cluster.ts";
import {
  type Case,
  isChosen,
  loneCounts,
  type Meter,
  measure,
  type Plan,
  type Row,
  UNTIMED_MS,
  WrongResult,
  warmUpByCount,
} from "./harness.ts";
import type { Hosts, Part } from "./hosts.ts";
import { meterOf } from "./processor.ts";
import { startRestate } from "./restate.ts";

const MEMBERS = 3;
const TOKEN = "a-token-for-this-bench-only";

/** The callers of `nodes/counted.mjs`. */
interface Load {
  readonly callers: number;
  readonly counters: number;
  /** Each caller has its own client, so no two calls share a request. */
  readonly isSeparate?: true;
}

const CASES: readonly (Load & { readonly case: string; readonly ratio: number })[] = [
  { case: "in-flight-1", callers: 1, counters: 1, ratio: 3 },
  { case: "one-counter-64", callers: 64, counters: 1, ratio: 50 },
  { case: "in-flight-256", callers: 256, counters: 256, ratio: 10 },
  { case: "clients-256", callers: 256, counters: 256, isSeparate: true, ratio: 2 },
];
const WARM_UP: Load = { callers: 64, counters: 64, isSeparate: true };

interface Side {
  readonly name: string;
  readonly client: Part;
  readonly meter: Meter;
  stop(): Promise<void>;
}

export async function* counters(plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  const cases = CASES.filter((one) => isChosen(plan, one.case));
  if (!plan.layouts.includes("processes") || cases.length === 0) return;
  const peer: Side = await startRestate(hosts);
  const folder = mkdtempSync(join(tmpdir(), "mosaik-bench-"));
  try {
    const ours = await startMembers(hosts, folder);
    await warmUpByCount([ours, peer], loneCounts(plan, "warm").warmUp, ({ client }, countMax) =>
      client.call("rate", WARM_UP, { durationMs: UNTIMED_MS, countMax }),
    );
    for (const { case: name, ratio, ...load } of cases) {
      const rateOf = ({ client }: Side) =>
        client.call<number>("rate", load, { durationMs: plan.isQuick ? 300 : 4_500 });
      const what: Case = {
        ...{ bench: "counters", case: name, metric: "calls with a key", unit: "1/s", better: "higher" },
        ...{ peerName: peer.name, layout: "processes", target: { ratio } },
        meters: { ours: ours.meter, peer: peer.meter },
        ours: () => rateOf(ours),
        peer: () => rateOf(peer),
      };
      await what.ours(); // to warm up, and to open the connections
      await what.peer();
      const row = await measure(what, plan.repeats);
      for (const { name, client } of [ours, peer])
        if (!(await client.call("isCorrect"))) throw new WrongResult(`${name} has lost a call, or applied one twice`);
      yield row;
    }
    await ours.stop();
  } finally {
    await Promise.all([peer.stop(), hosts.stop()]);
    rmSync(folder, { recursive: true, force: true });
  }
}

async function startMembers(hosts: Hosts, folder: string): Promise<Side> {
  const cluster = await makeCluster(hosts.places(MEMBERS, "processes"), (number) => ({
    module: "counters",
    part: "CountersMember",
    options: { dataDir: join(folder, `member-${number}`) },
  }));
  const urls = await Promise.all(cluster.members.map((member) => member.call<string>("serve", TOKEN)));
  const client = await hosts.start().make("counters", "GatewayCallers", { urls, token: TOKEN });
  return { name: "mosaik", client, meter: meterOf([client, ...cluster.members]), stop: () => closeCluster(cluster) };
}
