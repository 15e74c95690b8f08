// The application whose stores were recorded: collections at version 3 with a gateway, and a state machine with a custom codec.
import * as mosaik from "../../../src/index.ts";
import { serve } from "../../features/gateway/kit.ts";

/** The distance of every deadline that is still ahead when the recording ends. */
export const AHEAD_MS = 60_000;
export const secret = "a throwaway secret";
/** The only request of a remote session. */
export const REQUEST = [
  ["orders", "increment", "count"],
  ["doors", "acquire", "front", { claim: 1, leaseMs: AHEAD_MS }],
];
const STATES = ["waiting", "delayed", "done", "failed"] as const;

export function collectionsOf(depot: mosaik.CollectionGroup) {
  return {
    parcels: depot.collection(mosaik.defineQueue<string>("parcels", { keepDoneCount: 1 })),
    ticks: depot.collection(mosaik.defineQueue<null>("ticks")),
    orders: depot.collection(mosaik.defineMap<string, number>("orders")),
    doors: depot.collection(mosaik.defineLocks("doors")),
  };
}

/** All jobs of the queue `parcels`, as JSON keeps them. */
export function parcelsOf(depot: mosaik.CollectionGroup): unknown {
  const { parcels } = collectionsOf(depot);
  return JSON.parse(JSON.stringify(STATES.map((state) => [...parcels.jobs(state)])));
}

/** Leaves what version 3 of collections added. Returns the answers to `REQUEST`, and the idempotency key of each job that ran. */
export async function fillDepot(depot: mosaik.CollectionGroup) {
  const { parcels, ticks } = collectionsOf(depot);
  const keys: Record<string, string> = {};
  await parcels.addMany(["evicted", "done"].map((id) => ({ id, value: "tea" })));
  await parcels.add("tea", { id: "failed", key: "ada", attempts: 1 });
  await parcels.add("tea", { id: "retried", attempts: 2, backoffMs: AHEAD_MS / 2 });
  const worker = parcels.work(({ id, idempotencyKey }) => {
    keys[id] = idempotencyKey;
    // A real stack would put the paths of the recorder into the recording.
    if (id === "failed" || id === "retried")
      throw Object.assign(new Error("down"), { stack: "Error: down\n    at ship", code: "E_BUSY", status: 503 });
  });
  await depot.when.matches(() => parcels.get("retried")?.state === "delayed" && parcels.get("evicted") === undefined);
  await worker.close();
  await parcels.pause({ forMs: AHEAD_MS });

  const schedules = ["kept", "removed"].map((id) => ticks.schedule(id, 10 * AHEAD_MS, null));
  await depot.when.matches(() => ticks.schedules().length === 2);
  await Promise.all(schedules.map((schedule) => schedule.close()));
  await ticks.unschedule("removed");

  return { keys, answers: await serve(depot).numbered(1, ...REQUEST) };
}
