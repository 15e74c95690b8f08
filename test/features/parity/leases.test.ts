import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { Rejection } from "../../../src/client/index.ts";
import { Doors, Jobs, Log, Mode, Owner, Ranks, resultOf, Stock, Tags } from "../client/setup.ts";
import { codeOf, Held, summary, times } from "../queues/setup.ts";
import { parity } from "./kit.ts";

parity("locks are granted in order, and fence writes", async (from, { sleep, within }) => {
  const [doors, mode, log] = [from.collection(Doors), from.collection(Mode), from.collection(Log)];
  const [lease, controller] = [await doors.acquire("front"), new AbortController()];
  const withdrawn = doors.acquire("front", { signal: controller.signal });
  const runs = times(5, () => doors.run("front", (own) => resultOf(log.push(`${own.token}`, { lease: own }))));
  equal(await doors.tryAcquire("front"), undefined);
  await sleep(40_000);
  controller.abort(new Error("no longer needed"));
  await rejects(withdrawn, /no longer needed/);
  equal(await resultOf(mode.set("open", { lease })), true);
  await lease.release();
  deepEqual(await within(500, Promise.all(runs)), [1, 2, 3, 4, 5]);
  ok(Number(await log.at(0)) > lease.token);
  deepEqual([lease.isHeld, lease.signal.aborted], [false, false]);
});

parity("every write under a lost lock rejects, even if its position is wrong too", async (from) => {
  const [stock, mode, ranks] = [from.collection(Stock), from.collection(Mode), from.collection(Ranks)];
  await stock.set("tea", 1);
  const lease = await from.collection(Doors).acquire("front");
  equal(await resultOf(stock.set("tea", 2, { lease, ifPosition: 0 })), false);
  await lease.release();
  const writes = [
    stock.set("tea", 2, { lease }),
    stock.set("tea", 2, { lease, ifPosition: 0 }),
    stock.delete("tea", { lease }),
    stock.touch("tea", { lease, ttlMs: 1 }),
    stock.increment("tea", 1, { lease }),
    mode.set("late", { lease }),
    mode.delete({ lease }),
    from.collection(Owner).set("ada", { lease }),
    from.collection(Tags).add("late", { lease }),
    from.collection(Log).push("late", { lease }),
    from.collection(Log).splice(0, 0, ["late"], { lease }),
    ranks.set({ key: "ada", value: "", priority: 1 }, { lease }),
    ranks.update("ada", { priority: 2 }, { lease }),
    ranks.increment("ada", 1, { lease, value: "" }),
    ranks.delete("ada", { lease }),
  ];
  await Promise.all(writes.map((write) => rejects(write, { code: "lease-lost", outcome: "not-applied" })));
  equal(await stock.get("tea"), 1);
});

parity("the ways in which an attempt ends", async (from, { group, soon, within }) => {
  const [jobs, stock, hooks] = [from.collection(Jobs), from.collection(Stock), [] as string[]];
  const expected = {
    returns: "done 1",
    finishes: "done 1",
    postpones: "done 1",
    throws: "failed 2 error",
    rejects: "failed 1 no-stock",
    hangs: "failed 2 timeout",
    unstorable: "failed 1 error",
  };
  for (const id of Object.keys(expected)) await jobs.add(id, { id });
  const worker = jobs.work(
    async ({ id, finish, save, progress, postpone, signal }) => {
      if (id === "finishes") void finish((on) => on(stock).increment("sold"));
      if (id === "throws") throw new Error("busy", { cause: Object.assign(new Error("inner"), { code: "EBUSY" }) });
      if (id === "rejects") throw new Rejection("no-stock", 5n);
      if (id === "hangs") await new Promise((resolve) => signal.addEventListener("abort", resolve));
      if (id !== "postpones" || progress === 99) return id === "unstorable" ? () => {} : id;
      await Promise.all(times(100, (step) => save(step)));
      throw postpone(100);
    },
    {
      ...{ concurrency: 3, attempts: 2, attemptTimeoutMs: 300, backoffMs: () => 10 },
      onCompleted: ({ id }) => hooks.push(id),
      onFailed: ({ id }, _error, { isLastAttempt }) => hooks.push(isLastAttempt ? id : `${id} first`),
    },
  );
  await soon(() => hooks.length === 9);
  await within(500, worker.close());
  for (const [id, state] of Object.entries(expected)) equal(summary(group.collection(Jobs), id), state, id);
  deepEqual(hooks.sort(), [...Object.keys(expected), "hangs first", "throws first"].sort());
  deepEqual([(await jobs.get("throws"))?.failure?.code, (await jobs.get("rejects"))?.failure?.data], ["EBUSY", 5n]);
  deepEqual([await stock.get("sold"), group.collection(Jobs).workers], [1, []]);
});

parity("a job is cancelled, and another handed back", async (from, { group, sleep, soon }) => {
  const [jobs, held] = [from.collection(Jobs), new Held<string, unknown>()];
  const worker = jobs.work(held.handler);
  for (const id of ["a", "b"]) await jobs.add(id, { id });
  await soon(() => held.all.length === 1);
  await jobs.cancel("a");
  await sleep(3_000);
  deepEqual([codeOf(held.at(0).job.signal.reason), held.all.length], ["job-failed cancelled", 1]);
  await rejects(held.at(0).job.save(1), { code: "job-failed" });
  held.at(0).resolve("ignored");
  await soon(() => held.all.length === 2);
  await worker.close({ signal: AbortSignal.abort() });
  deepEqual([codeOf(held.at(1).job.signal.reason), summary(group.collection(Jobs), "b")], ["closed", "waiting 0"]);
});
