// A report holds a copy of its job's value, which `compact()` must erase with the job.
import { deepEqual, ok } from "node:assert/strict";
import { jobEditorOf } from "../../../../src/collections/queue/job-editor.ts";
import { FileDisk } from "../../../sim/disks/file-disk.ts";
import { type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { ROLES } from "../../../support/groups/roles-kit.ts";
import { loggersOf } from "../outbox-kit.ts";
import { type AppOptions, appsOf, charge, type Ended, HOUR } from "./on-end-kit.ts";

const EMAIL = "erase-me@example.com";
const WARNING = /keeps the values of deleted jobs/;
const id = "order";

/** The state machine stores no values, so only the queue's group can keep the address. */
function withoutValue(job: Ended): { ended: string } {
  return { ended: job.ok ? job.result : job.failure.reason };
}

async function appOf(nodes: Nodes, options: AppOptions = {}, name = "ada") {
  const disk = new FileDisk(nodes.world.random.fork(name));
  const app = await appsOf(nodes)(name, { onEnd: withoutValue, ...options, node: { ...options.node, disk } });
  /** Compacts both groups, and returns true if a file still has the address. */
  const keepsEmail = async (): Promise<boolean> => {
    await app.jobs.compact();
    await app.orders.compact();
    return disk.files.paths().some((path) => disk.files.bytes(path)?.includes(EMAIL));
  };
  return { ...app, keepsEmail };
}

scenario("compacting erases the value of a job that was just deleted, and loses no end", async (nodes) => {
  const { charges, emit, ends, keepsEmail, reports } = await appOf(nodes);
  charges.work(charge());
  const expected: string[] = [];
  for (const remove of [() => charges.delete(id), () => charges.clear()]) {
    for (const end of ["declined", "cancelled", "deleted", "paid"]) {
      await emit(`${end} ${EMAIL}`, { id, ...(/cancelled|deleted/.test(end) && HOUR) });
      if (end === "cancelled") await charges.cancel(id).then(() => nodes.sleep(1_000));
      ok(await keepsEmail(), end);
      await remove();
      ok(!(await nodes.within(2_000, keepsEmail())), end);
      expected.push(end);
    }
  }
  deepEqual([await ends(), reports(), loggersOf(nodes, WARNING)], [expected, 0, []]);
});

scenario(
  "compacting erases a reported job's value, result and failure as soon as retention drops it",
  async (nodes) => {
    const { charges, jobs, orders, keepsEmail } = await appOf(nodes, {
      queue: { keepDoneMs: 500, keepFailedMs: 500 },
      onEnd: (job) => ({ ended: `${job.ok}` }),
    });
    charges.work(({ value }) => (value.startsWith("paid") ? EMAIL : Promise.reject(new Error(EMAIL))));
    for (const end of ["paid", "failed"]) {
      await orders.execute({ charge: { value: `${end} ${EMAIL}`, id, attempts: 1 } });
      await jobs.when.matches(() => charges.get(id) !== undefined);
      await jobs.when.matches(() => charges.get(id) === undefined);
      ok(!(await keepsEmail()), end);
    }
  },
);

scenario("compacting erases a value that was replaced or edited, and the job is still reported", async (nodes) => {
  const seen: string[] = [];
  const onEnd = (job: Ended) => void seen.push(`${job.value.slice(0, 8)}: ${withoutValue(job).ended}`);
  const { charges, emit, keepsEmail } = await appOf(nodes, { onEnd });
  charges.work(charge());
  await emit(EMAIL, { id: "replaced", ...HOUR });
  await emit(`declined ${EMAIL}`, { id: "edited" });
  await emit(`declined ${EMAIL}`, { id: "reused" });
  await charges.add("replaced", { id: "replaced", replace: true, ...HOUR });
  await jobEditorOf(charges).setValue("edited", "edited");
  await charges.add("declined", { id: "reused" });
  ok(!(await keepsEmail()));
  await nodes.sleep(1_000);
  await charges.delete("replaced");
  await nodes.sleep(1_000);
  await charges.retry("edited");
  await nodes.sleep(1_000);
  deepEqual(seen, [...Array(3).fill("declined: declined"), "replaced: deleted", "edited: paid"]);
});

scenario("while no member delivers, compacting erases sent reports, and warns of the others", async (nodes) => {
  const { charges, orders, jobs, emit, ends, delivery, keepsEmail, reports } = await appOf(nodes);
  charges.work(charge(), { concurrency: 120 });
  await orders.executeMany(Array.from({ length: 120 }, () => ({ charge: { value: `declined ${EMAIL}` } })));
  await jobs.when.matches(() => charges.counts.failed === 120);
  await emit("unsent", { id: "unsent", ...HOUR });
  await delivery?.close();
  await charges.clear();
  deepEqual([await keepsEmail(), reports(), loggersOf(nodes, WARNING)], [false, 1, ["ada"]]);
  const observer = { leadership: "observer" } as const;
  await appOf(nodes, { orders: observer, jobs: observer }, "bob");
  deepEqual(await ends(5_000), [...Array(120).fill("declined"), "deleted"]);
});

scenario("a member without the `write` role waits for the reports before it compacts", async (nodes) => {
  const jobs = { require: ROLES };
  let calls = 0;
  const onEnd = (job: Ended) => (calls++ === 0 ? (JSON.parse("{") as never) : withoutValue(job));
  const ada = await appOf(nodes, { jobs, onEnd, node: { tags: ["in", "write", "vote"] } });
  const orders = { leadership: "observer" } as const;
  const reader = await appOf(nodes, { jobs, orders, delivers: false, node: { tags: ["in"] } }, "reader");
  await ada.emit(EMAIL, { id, ...HOUR });
  ok(await reader.keepsEmail());
  await ada.charges.delete(id);
  deepEqual([await reader.keepsEmail(), await ada.ends()], [false, ["deleted"]]);
});
