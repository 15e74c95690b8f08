/** Measures the cost of inspecting a network: the duration of `mosaik status`, and a node's CPU time per request. */
import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { realEnv } from "../src/env/index.ts";
import { Identity, UniqueId } from "../src/identity/index.ts";
import { InspectionClient, TOPIC } from "../src/inspection/index.ts";
import { tlsTransport } from "../src/transport/index.ts";
import { type Case, isChosen, measure, type Plan, type Row } from "./harness.ts";
import type { Host, Hosts, Part } from "./hosts.ts";
import { writeUnbundled } from "./unbundled.ts";

const NODES = 5;
const VISITORS = 8;
/** The questions of one sample. A node takes ten a second from each visitor. */
const QUESTIONS = { usual: 2_000, quick: 40 };
const BUNDLED = fileURLToPath(new URL("../dist", import.meta.url));

export async function* inspection(plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  if (!plan.layouts.includes("processes")) return;
  const common = { bench: "inspection", unit: "ms", better: "lower", layout: "processes" } as const;
  const nodes = await startNodes(hosts);
  const addresses = await Promise.all(nodes.map((node) => node.call<string>("address")));
  const unbundled = writeUnbundled();
  const count = plan.isQuick ? QUESTIONS.quick : QUESTIONS.usual;
  const cases: readonly Case[] = [
    {
      ...common,
      case: "status",
      metric: "`mosaik status` of five nodes",
      peerName: "unbundled",
      target: { ratio: 2 },
      ours: () => statusMs(`${BUNDLED}/cli.js`, addresses),
      peer: () => statusMs(`${unbundled}/cli/index.js`, addresses),
    },
    {
      ...common,
      case: "question",
      metric: "processor time of a node for a question",
      peerName: "the target",
      target: { ours: 1 },
      ours: () => questionMs((nodes[0] as Part).host, addresses[0] as string, count),
      peer: async () => 1,
    },
  ];
  for (const what of cases) {
    if (!isChosen(plan, what.case)) continue;
    // The first run reads the files from the disk, and compiles.
    await what.ours();
    await what.peer();
    yield await measure(what, plan.repeats);
  }
}

async function startNodes(hosts: Hosts): Promise<readonly Part[]> {
  const nodes: Part[] = [];
  for (let number = 0; number < NODES; number++) {
    const bootstrap = nodes[0] === undefined ? "" : await nodes[0].call<string>("address");
    nodes.push(await hosts.start().make("inspected", "Inspected", { bootstrap }));
  }
  await Promise.all(nodes.map((node) => node.call("ready")));
  await nodes[0]?.call("fill");
  return nodes;
}

async function statusMs(program: string, addresses: readonly string[]): Promise<number> {
  const beganMs = performance.now();
  // Node 20 reads the certificates of this variable at its start. That takes 200 ms for a system's list, on both sides, and is no work of the command.
  const { NODE_EXTRA_CA_CERTS: _, ...inherited } = process.env;
  const env = { ...inherited, MOSAIK_NETWORK: "bench", MOSAIK_BOOTSTRAP: addresses.join() };
  await promisify(execFile)(process.execPath, [program, "status", "--json"], { env });
  return performance.now() - beganMs;
}

/** Measures what the node needs for a question. Its other work is measured for as long without visitors, and taken off. */
async function questionMs(host: Host, address: string, count: number): Promise<number> {
  const beganMs = performance.now();
  const asked = await usedUs(host, () => ask(address, count));
  const tookMs = performance.now() - beganMs;
  const idle = await usedUs(host, () => new Promise((resolve) => setTimeout(resolve, tookMs)));
  return Math.max(0, asked - idle) / count / 1_000;
}

async function usedUs(host: Host, work: () => Promise<unknown>): Promise<number> {
  const before = await host.usage();
  await work();
  return (await host.usage()).processorUs - before.processorUs;
}

async function ask(address: string, count: number): Promise<void> {
  const env = realEnv();
  let left = count;
  const look = async (): Promise<void> => {
    const identity = Identity.fromSeed(env.random.bytes(32));
    const transport = tlsTransport({ env, identity, listen: "127.0.0.1:0" });
    const visitor = new InspectionClient({ env, identity, transport, network: UniqueId.from("bench"), secrets: [] });
    try {
      const visit = await visitor.visit(undefined, [address], AbortSignal.timeout(60_000));
      while (left-- > 0) await visit.ask(TOPIC.report);
    } finally {
      await visitor.close();
    }
  };
  await Promise.all(Array.from({ length: VISITORS }, look));
}
