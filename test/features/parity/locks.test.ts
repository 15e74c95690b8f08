import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { defineLocks } from "../../../src/index.ts";
import { Doors, Jobs, Stock } from "../client/setup.ts";
import { codeOf, summary } from "../queues/setup.ts";
import { parity } from "./kit.ts";

const Seats = defineLocks("seats", { permits: 2 });

parity(
  "a semaphore admits as many holders as it has permits",
  async (from, { group, within }) => {
    const seats = from.collection(Seats);
    const [first, second] = [await seats.acquire("row"), await group.collection(Seats).acquire("row")];
    const waiting = seats.acquire("row");
    deepEqual([await seats.tryAcquire("row"), group.collection(Seats).holders("row").length], [undefined, 2]);
    await second.release();
    ok((await within(500, waiting)).token > first.token);
    ok(first.isHeld && first.expiresInMs > 0 && first.expiresInMs <= 15_000);
  },
  [Seats],
);

parity("`run` releases its lock however its work ends", async (from, { group }) => {
  const doors = from.collection(Doors);
  await rejects(
    doors.run("front", () => Promise.reject(new Error("jammed"))),
    /jammed/,
  );
  equal(await doors.run("front", (lease) => Promise.all([lease.release(), lease.release()]).then(() => 1)), 1);
  const controller = new AbortController();
  const abortInside = (lease: { isHeld: boolean }): boolean => {
    controller.abort();
    return lease.isHeld;
  };
  equal(await doors.run("front", abortInside, { signal: controller.signal }), true);
  deepEqual(group.collection(Doors).holders("front"), []);
});

parity("a bad call takes no lock", async (from, { group }) => {
  const doors = from.collection(Doors);
  await rejects(doors.acquire("front", { signal: AbortSignal.abort(new Error("too late")) }), /too late/);
  await rejects(doors.acquire("front", { leaseMs: 100 }), { code: "bad-option" });
  await rejects(doors.tryAcquire({} as never), { code: "bad-option" });
  await rejects(doors.run("front", "work" as never), { code: "bad-option" });
  deepEqual(group.collection(Doors).holders("front"), []);
});

parity("a released lease fences updates and transactions, and does not end a job", async (from, { group, soon }) => {
  const [stock, jobs, codes] = [from.collection(Stock), from.collection(Jobs), [] as string[]];
  const lease = await from.collection(Doors).acquire("front");
  await lease.release();
  await rejects(
    stock.update("n", () => 1, { lease }),
    { code: "lease-lost" },
  );
  await rejects(
    from.transaction((on) => void on(stock).set("n", 1), { lease }),
    { code: "lease-lost" },
  );
  jobs.work((job) =>
    job.finish((on) => void on(stock).set("n", 1, { lease })).catch((error) => codes.push(codeOf(error))),
  );
  await jobs.add("a", { id: "a", key: "tenant" });
  await soon(() => summary(group.collection(Jobs), "a") === "done 1");
  deepEqual([codes, await stock.has("n")], [["lease-lost"], false]);
});
