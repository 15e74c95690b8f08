import type { Job, Queue } from "../../../../src/collections/index.ts";
import { defineList, defineMap, defineQueue } from "../../../compat/builds/builds.ts";
import type { Home } from "../collections/client.ts";
import type { JobsPlan, QueueName } from "./plan.ts";

/** A value is unique in its run. A result names the attempt that produced it. */
export type TestQueue = Queue<number, string, number>;
export type TestJob = Job<number, string, number>;

export const LEASE_MS = 5_000;
export const TICK_MS = 1_500;
/** How often `finish` has committed for each job. */
export const Finishes = defineMap<string, number>("finishes");
export const Noise = defineMap<number, number>("noise");

export const keyOf = (value: number): string => `key ${value % 3}`;
/** The follower skips these items. */
export const isSkipped = (value: number): boolean => value % 7 === 6;
/** The handler rejects these jobs. */
export const isRejected = (value: number): boolean => value % 11 === 10;

/** The name by which the checks know a job. Followed items get ids from mosaik, and all jobs of a schedule share one. */
export function nameOf(queue: QueueName, { value, dueAtMs }: Pick<TestJob, "value" | "dueAtMs">): string {
  return `${queue} ${queue === "ticks" ? dueAtMs : value}`;
}

export function queueOf({ group }: Home, plan: JobsPlan, name: QueueName): TestQueue {
  return group.collection(defineQueue<number, string, number>(name, plan.limits[name]));
}

export function listOf({ group }: Home, plan: JobsPlan) {
  return group.collection(defineList<number>("items", { maxLength: plan.listLength }));
}
