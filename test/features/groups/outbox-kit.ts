import { THIS_CODE } from "../../../src/groups/index.ts";
import {
  type AnyMachine,
  type ApplyContext,
  defineMachine,
  defineQueue,
  emit,
  type Group,
  type OpenOptions,
  Rejection,
} from "../../../src/index.ts";
import { SimDisk } from "../../../src/storage/index.ts";
import type { Nodes } from "../../support/groups/nodes.ts";

export const NAMES = ["ada", "bob", "cyd"] as const;
export const Mails = defineQueue<string>("mails", { keepDoneMs: 0 });
export const Audits = defineQueue<string>("audits");

/** Version 1 emits nothing by default. @param options.suffix - changes only what is emitted */
export function shop({
  version = 2,
  emits = version > 1 ? [Mails, Audits] : [],
  suffix = "",
  maxOutboxBytes,
}: {
  version?: number;
  emits?: (typeof Mails)[];
  suffix?: string;
  maxOutboxBytes?: number;
} = {}) {
  const send = (queue: typeof Mails) => (state: { count: number }, to: string, context: ApplyContext) => {
    const isSent = emits.includes(queue) && emit(context, queue, to + suffix);
    if (to === "rejected") throw new Rejection("no");
    if (to === "bug") throw new Error("a bug");
    state.count++;
    return isSent;
  };
  return defineMachine("shop", {
    version,
    emits,
    maxOutboxBytes,
    state: () => ({ count: 0 }),
    commands: { mail: send(Mails), audit: send(Audits), confirm: (state) => ++state.count },
    queries: { count: (state) => state.count },
  });
}
export type Shop = Group<ReturnType<typeof shop>>;

/** Nodes that keep their disks from one build to the next. */
export function serviceOf(nodes: Nodes, expect: number) {
  const disks = new Map<string, SimDisk>();
  const start = async (name: string, machine: AnyMachine, options: OpenOptions = {}): Promise<Shop> => {
    if (nodes.has(name)) await nodes.network(name).close();
    const disk = disks.get(name) ?? new SimDisk(name, nodes.world.random.fork(name));
    disks.set(name, disk);
    const network = await nodes.start(name, { disk, code: { ...THIS_CODE, compareEveryMs: 3_000 } });
    const role = name === "observer" ? ({ leadership: "observer" } as const) : { expect };
    return network.groups.join("shop", { ...options, ...role, machine }) as unknown as Shop;
  };
  const deploy = async (...build: Parameters<typeof start>): Promise<Shop> => {
    const group = await start(...build);
    await group.when.online();
    await nodes.sleep(1_000);
    return group;
  };
  const startAll = async (machine: AnyMachine): Promise<Shop> => {
    await start("cyd", machine);
    await start("bob", machine);
    return deploy("ada", machine);
  };
  const crash = (name: string): void => {
    nodes.kill(name);
    disks.get(name)?.crash();
  };
  return { start, deploy, startAll, crash };
}

/** Joins the queue's group on this node, and collects the jobs that it runs. */
export function workOn(nodes: Nodes, name: string, queue = Mails) {
  const jobs = nodes.network(name).collections.join("jobs", { expect: 1 });
  const [values, keys] = [[] as string[], [] as string[]];
  jobs.collection(queue).work(({ value, idempotencyKey }) => {
    values.push(value);
    keys.push(idempotencyKey);
  });
  return { jobs, values, keys };
}

/** The nodes that have logged this, once for each line. */
export function loggersOf(nodes: Nodes, text: RegExp): string[] {
  return nodes.log
    .filter(({ message }) => text.test(message))
    .map(({ node }) => node)
    .sort();
}
