import { ok } from "node:assert/strict";
import { test } from "node:test";
import { type CollectionGroup, type Job, MosaikError, type Queue } from "../../../src/index.ts";
import { type LocalCollections, localCollections } from "../../../src/testing/index.ts";
import type { NodeOptions, Nodes } from "../../support/groups/nodes.ts";

/** The shortest lease, which keeps scenarios cheap. */
export const LEASE = { leaseMs: 5_000 } as const;

/** A test of one process, without a network. */
export function local(title: string, play: (shop: LocalCollections) => Promise<void>): void {
  test(title, async () => {
    const shop = localCollections();
    try {
      await play(shop);
    } finally {
      await shop.close();
    }
  });
}

/** Starts a node that is the only voter of its group. */
export async function voter(
  nodes: Nodes,
  name: string,
  { maxBytes, from, ...node }: NodeOptions & { readonly maxBytes?: number; readonly from?: Uint8Array[] } = {},
): Promise<CollectionGroup> {
  const group = (await nodes.start(name, node)).collections.join("shop", { expect: 1, maxBytes, from });
  await nodes.within(20_000, group.when.online());
  return group;
}

export async function observer(nodes: Nodes, name: string): Promise<CollectionGroup> {
  const group = (await nodes.start(name)).collections.join("shop", { leadership: "observer" });
  await nodes.within(20_000, group.when.online());
  return group;
}

/** Waits on virtual time, and names the condition if it does not come true. */
export async function soon(nodes: Nodes, condition: () => boolean, ms = 2_000): Promise<void> {
  const endMs = nodes.nowMs() + ms;
  while (!condition()) {
    ok(nodes.nowMs() < endMs, `not within ${ms} ms: ${condition}`);
    await nodes.sleep(10);
  }
}

export interface HeldJob<V, Result> {
  readonly job: Job<V, Result>;
  readonly resolve: (result: Result) => void;
  readonly reject: (error: unknown) => void;
}

/** A handler that ignores its signal, and keeps each job until the test ends it. */
export class Held<V = string, Result = void> {
  readonly all: HeldJob<V, Result>[] = [];
  readonly handler = (job: Job<V, Result>): Promise<Result> =>
    new Promise((resolve, reject) => void this.all.push({ job, resolve, reject }));

  /** The values of all attempts so far. */
  get values(): V[] {
    return this.all.map(({ job }) => job.value);
  }

  at(index: number): HeldJob<V, Result> {
    const held = this.all.at(index);
    ok(held !== undefined, `only ${this.all.length} attempts have started`);
    return held;
  }
}

/** A job's state, attempts and failure reason, such as `failed 2 timeout`. */
export function summary(queue: Pick<Queue<unknown, unknown>, "get">, id: string): string {
  const job = queue.get(id);
  return job === undefined ? "absent" : `${job.state} ${job.attempts} ${job.failure?.reason ?? ""}`.trim();
}

/** The counts that are not 0. */
export function countsOf({ counts }: Pick<Queue<unknown>, "counts">): Record<string, number> {
  return Object.fromEntries(Object.entries(counts).filter(([, count]) => count > 0));
}

/** The result of a call, or the code of its error. For `job-failed`, the reason follows. */
export function outcomeOf<T>(call: Promise<T>): Promise<T | string> {
  return call.catch(codeOf);
}

export function codeOf(error: unknown): string {
  if (MosaikError.is(error, "job-failed")) return `job-failed ${error.details.reason}`;
  return MosaikError.is(error) ? error.code : String(error);
}

export function times<T>(length: number, make: (index: number) => T): T[] {
  return Array.from({ length }, (_, index) => make(index));
}
