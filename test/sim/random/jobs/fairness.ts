import { defineQueue } from "../../../../src/index.ts";
import { RunViolation } from "../../invariants/index.ts";
import { type Home, pause } from "../collections/client.ts";
import type { Members } from "../collections/members.ts";
import { comes } from "../nodes/operators.ts";

const JOBS = 60;
const WITHIN_MS = 30_000;
const UNLIMITED = { running: Number.POSITIVE_INFINITY };

/** Checks the order of jobs with and without keys, and a deploy that removes a rate, in a group without faults. @throws RunViolation `job-fairness` */
export async function checkFairness(members: Members): Promise<void> {
  const random = members.context.simulation.random.fork("fairness");
  const keys = Array.from({ length: JOBS }, () => random.pick([undefined, undefined, "a", "a", "b", "c"]));
  await checkOrder(members, random.pick(members.homes), keys);
  await checkDeploy(members, random.pick(members.homes), random.pick(members.homes));
}

async function checkOrder(members: Members, home: Home, keys: readonly (string | undefined)[]): Promise<void> {
  const queue = home.group.collection(defineQueue<number>("mixed", { limitPerKey: UNLIMITED }));
  await queue.addMany(keys.map((key, value) => ({ value, key })));
  const started: number[] = [];
  const worker = queue.work(({ value }) => void started.push(value), { concurrency: 3 });
  await expect(members, "the mixed jobs have not all run", () => started.length === keys.length);
  await worker.close();
  for (const [at, value] of started.entries()) {
    // Only jobs with different keys may overtake each other.
    const overtaken = started
      .slice(at)
      .find((older) => older < value && !(keys[older] && keys[value] && keys[older] !== keys[value]));
    if (overtaken !== undefined)
      throw new RunViolation(
        "job-fairness",
        `job ${value} (key ${keys[value]}) started before job ${overtaken} (key ${keys[overtaken]})`,
      );
  }
}

async function checkDeploy(members: Members, before: Home, after: Home): Promise<void> {
  const slow = before.group.collection(
    defineQueue<number>("limited", { limitPerKey: { rate: { count: 1, perMs: 86_400_000 } } }),
  );
  await slow.addMany([1, 2, 3, 4].map((value) => ({ value, key: "a" })));
  const former = slow.work(() => {});
  await pause(before, 2_000);
  const fast = after.group.collection(defineQueue<number>("limited"));
  const later = fast.work(() => {});
  await expect(members, "a key still waits for a rate that was removed", () => fast.counts.done === 4);
  await Promise.all([former.close(), later.close()]);
}

async function expect({ context }: Members, problem: string, condition: () => boolean): Promise<void> {
  if (!(await comes(context, WITHIN_MS, condition, 100)))
    throw new RunViolation("job-fairness", `after ${WITHIN_MS} ms, ${problem}`);
}
