/** A shop whose calls can be made to fail, and the faults behind each symptom. */
import { defineMachine, type Network, Rejection } from "../../../src/index.ts";
import { SimDisk } from "../../../src/storage/index.ts";
import { defineLocks, defineMap, defineQueue } from "../../compat/builds/builds.ts";
import { SYMPTOMS } from "../../sim/invariants/never-when-healthy.ts";
import type { NodeOptions, Nodes } from "../../support/groups/nodes.ts";

export const NAMES = ["ada", "bob", "cyd"] as const;
export const Stock = defineMap<string, string>("stock");
const secret = "the secret of this network";

function answer(how: string): string {
  if (how === "throw") throw new Error("card 4242 is broken");
  if (how === "reject") throw new Rejection("declined");
  return how;
}

const Checkout = defineMachine("checkout", {
  state: () => ({}),
  commands: { pay: (_, how: string) => answer(how) },
  queries: { price: (_, how: string) => answer(how) },
});

export interface ShopOptions {
  readonly optionsOf?: (name: string) => NodeOptions;
  readonly groupSecret?: string;
}

export type Shop = Awaited<ReturnType<typeof startShop>>;
export type Member = Shop["ada"];

/** Starts `ada`, who leads `orders` and `shop`, and `bob` and `cyd`. Each has a disk. */
export async function startShop(nodes: Nodes, { optionsOf, groupSecret }: ShopOptions = {}) {
  const disks = new Map<string, SimDisk>(NAMES.map((name) => [name, new SimDisk(name, nodes.world.random.fork(name))]));
  const diskOf = (name: string) => disks.get(name) as SimDisk;
  const start = async (name: string) => {
    const network = await nodes.start(name, { nodeName: name, secret, disk: diskOf(name), ...optionsOf?.(name) });
    const options = { expect: 3, tuning: { spreadLeaders: false }, secret: groupSecret };
    const shop = network.collections.join("shop", options);
    const orders = network.groups.join("orders", { ...options, machine: Checkout });
    const [locks, mails] = [shop.collection(defineLocks("locks")), shop.collection(defineQueue<string>("mails"))];
    return { name, network, shop, orders, stock: shop.collection(Stock), locks, mails };
  };
  const [ada, bob, cyd] = [await start("ada"), await start("bob"), await start("cyd")];
  for (const { network } of [ada, bob, cyd]) await network.when.ready();
  for (const group of [ada.orders, ada.shop]) await group.transferLeadership(ada.network.peerId);
  await nodes.sleep(1_000);
  return { ada, bob, cyd, start, diskOf };
}

/** Makes a call every `everyMs` until the time is over, without waiting for the previous one. */
export async function keepCalling(nodes: Nodes, forMs: number, call: () => Promise<unknown>, everyMs = 1_000) {
  for (let left = forMs / everyMs; left > 0; left--) {
    call().catch(() => {});
    await nodes.sleep(everyMs);
  }
}

/** Blocks the event loop of each leader of `orders` in turn, until it is replaced. */
export async function blockLeaders(nodes: Nodes, members: readonly Member[], count: number): Promise<void> {
  for (let left = count; left > 0; left--) {
    const { name } = members.find(({ orders }) => orders.isLeader) as Member;
    nodes.world.node(name).pause();
    await nodes.sleep(4_000);
    nodes.world.node(name).resume();
    await nodes.sleep(3_000);
  }
}

/** Breaks the connections between `ada` and `cyd`, and lets them reconnect. */
export async function dropLink(nodes: Nodes, count: number): Promise<void> {
  for (let left = count; left > 0; left--) {
    nodes.wire.reset("10.0.0.1:7000", "10.0.0.3:7000");
    await nodes.sleep(5_000);
  }
}

/** Writes until the log of `orders` cannot grow on these disks. */
export async function fillDisks(nodes: Nodes, { ada, diskOf }: Shop, ...names: readonly string[]): Promise<void> {
  for (const name of names) diskOf(name).setRoom(0);
  await keepCalling(nodes, 5_000, () => ada.orders.execute({ pay: "x".repeat(10_000) }), 200);
  await nodes.sleep(3_000);
}

/** The series of one metric and group, by their remaining labels. Series with the value 0 are left out. */
export function seriesOf(network: Network, metric: string, group: string): Record<string, number> {
  const pattern = new RegExp(`^mosaik_${metric}\\{(.*group="${group}".*)\\} (\\S+)$`, "gm");
  const series = [...network.metrics().matchAll(pattern)].map(
    ([, labels = "", value]) => [/(?:code|reason)="([^"]*)"/.exec(labels)?.[1] ?? "", Number(value)] as const,
  );
  return Object.fromEntries(series.filter(([, value]) => value !== 0));
}

/** The number of calls that the metrics count, and the failures by code. */
export function callsOf(network: Network, group: string): Record<string, number> {
  const all = seriesOf(network, "group_calls_total", group)[""] ?? 0;
  return { all, ...seriesOf(network, "group_calls_failed_total", group) };
}

/** The symptoms that any node has logged so far. */
export function loggedSymptoms(nodes: Nodes): readonly string[] {
  const logged = nodes.log.map(({ fields }) => fields["problem"]);
  return SYMPTOMS.filter((code) => logged.includes(code));
}

export function codesOf({ network }: Pick<Member, "network">): readonly string[] {
  return network.status().problems.map(({ code }) => code);
}
