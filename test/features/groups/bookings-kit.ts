import { rejects } from "node:assert/strict";
import { MosaikError, Rejection } from "../../../src/env/index.ts";
import { THIS_CODE } from "../../../src/groups/api/group-registry.ts";
import { type AnyMachine, defineMachine, type Group } from "../../../src/groups/index.ts";
import { SimDisk } from "../../../src/storage/index.ts";
import { expectErrors, type NodeOptions, type Nodes } from "../../support/groups/nodes.ts";

export type Booking = { guest: string; seats: number };
export const CHOIR = { book: { guest: "choir", seats: 9 } };
export const NAMES = ["ada", "bob", "cyd"];

/** @param counters - more fields of `state()`, which count the bookings */
export const bookings = (seatsMax = 100, counters: readonly string[] = [], define = defineMachine) =>
  define("bookings", {
    state: () => ({ booked: new Map<string, number>(), ...Object.fromEntries(counters.map((name) => [name, 0])) }),
    commands: {
      book(state, { guest, seats }: Booking) {
        if (seats > seatsMax) throw new Rejection("too-many");
        state.booked.set(guest, seats);
        if (seats < 0) throw new Error("a bug after the change");
        for (const name of counters) Reflect.set(state, name, Reflect.get(state, name) + 1);
      },
    },
    queries: { all: (state) => state },
  });
export type Bookings = Group<ReturnType<typeof bookings>>;

/** Nodes that keep their disks from one build to the next. */
export function serviceOf(nodes: Nodes, expect: number, snapshotEveryEntries = 1_000) {
  const disks = new Map<string, SimDisk>();
  const code = { ...THIS_CODE, compareEveryMs: 3_000 };
  const start = async (
    name: string,
    machine: AnyMachine,
    { acceptHistory, ...options }: NodeOptions & { acceptHistory?: number } = {},
  ): Promise<Bookings> => {
    if (nodes.has(name)) await nodes.network(name).close();
    const disk = disks.get(name) ?? new SimDisk(name, nodes.world.random.fork(name));
    disks.set(name, disk);
    const network = await nodes.start(name, { disk, code, ...options });
    const role = name === "observer" ? ({ leadership: "observer" } as const) : { expect };
    return network.groups.join("shop", {
      ...role,
      machine,
      ...(acceptHistory !== undefined && { acceptHistory }),
      tuning: { snapshotEveryEntries },
    }) as unknown as Bookings;
  };
  const deploy = async (...build: Parameters<typeof start>): Promise<Bookings> => {
    const group = await start(...build);
    await group.when.online();
    await nodes.sleep(1_000);
    return group;
  };
  const startAll = async (machine: AnyMachine): Promise<Bookings> => {
    await start("cyd", machine);
    await start("bob", machine);
    return deploy("ada", machine);
  };
  const crash = (name: string): void => {
    nodes.kill(name);
    disks.get(name)?.crash();
  };
  return { start, startAll, deploy, crash };
}

export const reportOf = (nodes: Nodes, name = "ada"): string =>
  nodes
    .network(name)
    .status()
    .problems.find(({ code }) => code === "history-changed")?.message ?? "";
export const reporters = (nodes: Nodes) =>
  nodes.log.filter(({ fields }) => fields.problem === "history-changed").map(({ node }) => node);
export const hasAlert = (nodes: Nodes): boolean =>
  /^mosaik_group_history_changed\{.*\} 1$/m.test(nodes.network("ada").metrics());

/** Waits until this member has halted for a changed history. @returns the number to pass as `acceptHistory` */
export async function halted(nodes: Nodes, group: Pick<Bookings, "when">, message = /./): Promise<number> {
  let series = Number.NaN;
  await rejects(group.when.reaches(Number.MAX_SAFE_INTEGER, { timeoutMs: 20_000 }), (error: Error) => {
    series = Number(/MOSAIK_ACCEPT_HISTORY=(\d+)/.exec(error.message)?.[1]);
    return MosaikError.is(error, "machine-failed") && series > 0 && message.test(error.message);
  });
  const errors = nodes.log.filter(
    ({ level, message }) => level === "error" && message.includes("MOSAIK_ACCEPT_HISTORY="),
  );
  expectErrors(nodes, ...errors.map(({ message }) => message));
  return series;
}

export async function book(group: Bookings, count: number, prefix = "guest"): Promise<void> {
  for (let at = 0; at < count; at++) await group.execute({ book: { guest: `${prefix}-${at}`, seats: 1 } });
}
