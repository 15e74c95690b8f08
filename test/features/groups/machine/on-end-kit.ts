import * as current from "../../../../src/index.ts";
import { SimDisk } from "../../../../src/storage/index.ts";
import type { NodeOptions, Nodes } from "../../../support/groups/nodes.ts";

export type Mosaik = Pick<typeof current, "defineMachine" | "defineQueue" | "deliverJobs" | "emit">;
export type Ended = current.EndedJob<string, string>;
type QueueOptions = Parameters<typeof current.defineQueue<string, string>>[1];

export const REPORTS = "mosaik:reports:orders:charges";
export const HOUR = { delayMs: 3_600_000 };
export const KEEP_NO_DONE = { keepDoneMs: 0, keepDoneCount: 0 };

/** `ended` lists each end as `VALUE: RESULT` or `VALUE: REASON`. `refund` names its effect from version 2 on. */
export function ordersOf(mosaik: Mosaik, queueOptions: QueueOptions = {}, version = 1, maxOutboxBytes?: number) {
  const Charges = mosaik.defineQueue<string, string>("charges", queueOptions);
  const machine = mosaik.defineMachine("orders", {
    version,
    emits: [Charges],
    maxOutboxBytes,
    state: () => ({ ends: [] as string[] }),
    commands: {
      charge: (_, { value, ...options }: { value: string } & current.EmitOptions, context) =>
        mosaik.emit(context, Charges, value, options),
      refund: (_, id: string, context) =>
        mosaik.emit(context, Charges, id, context.version < 2 ? {} : { idempotencyKey: `refund/${id}` }),
      ended({ ends }, end: string) {
        if (end.startsWith("rejected")) throw new current.Rejection("unwanted");
        if (end.startsWith("bug")) throw new Error("a bug");
        ends.push(end);
      },
    },
    queries: { ends: ({ ends }) => ends },
  });
  return { Charges, machine };
}

export function onEnd(job: Ended): { ended: string } {
  return { ended: `${job.value.slice(0, 20)}: ${job.ok ? job.result : job.failure.reason}` };
}

export interface AppOptions {
  readonly queue?: QueueOptions;
  readonly version?: number;
  readonly maxOutboxBytes?: number;
  readonly onEnd?: ((job: Ended) => { ended: string } | undefined) | undefined;
  readonly delivers?: boolean;
  readonly mosaik?: Mosaik;
  readonly node?: NodeOptions;
  readonly orders?: current.OpenOptions & current.RoleOptions;
  readonly jobs?: Parameters<current.Network["collections"]["join"]>[1];
}

/** Starts nodes that join both groups, and keep their disks from one start to the next. */
export function appsOf(nodes: Nodes, expect = 1) {
  const disks = new Map<string, SimDisk>();
  const roleOf = (options: object | undefined): object => ({ expect, ...options });
  return async (name: string, options: AppOptions = {}) => {
    const { mosaik = current, delivers = true } = options;
    if (nodes.has(name)) await nodes.network(name).close();
    const disk = disks.get(name) ?? new SimDisk(name, nodes.world.random.fork(name));
    disks.set(name, disk);
    const network = await nodes.start(name, { disk, ...options.node });
    const { Charges, machine } = ordersOf(mosaik, options.queue, options.version, options.maxOutboxBytes);
    const orders = network.groups.join("orders", { machine, ...roleOf(options.orders) });
    const jobs = network.collections.join("jobs", roleOf(options.jobs));
    // `builds.ts` has wrapped this method for today's definitions, but a release's relay opens its own.
    if (mosaik !== current) Reflect.deleteProperty(jobs, "collection");
    const delivery = delivers
      ? mosaik.deliverJobs(orders, jobs, Charges, { onEnd: "onEnd" in options ? options.onEnd : onEnd })
      : undefined;
    const charges = jobs.collection(Charges);
    return {
      network,
      orders,
      jobs,
      charges,
      delivery,
      /** Lets the command reach its queue, and the job's end come back. */
      async emit(value: string, emitted: current.EmitOptions = {}): Promise<void> {
        await orders.execute({ charge: { value, ...emitted } });
        await nodes.sleep(2_000);
      },
      async ends(afterMs = 2_000): Promise<readonly string[]> {
        await nodes.sleep(afterMs);
        return (await orders.query("ends")).result;
      },
      reports: (): number =>
        Object.values(jobs.collection(mosaik.defineQueue(REPORTS)).counts).reduce((sum, count) => sum + count),
    };
  };
}

/** Declines a value that starts with `declined` while `isStrict` returns true. */
export function charge(isStrict = (): boolean => true): (job: { readonly value: string }) => string {
  return ({ value }) => {
    if (value.startsWith("declined") && isStrict()) throw new current.Rejection("declined");
    return "paid";
  };
}
