// The idempotency key on the copies of a job. Programs that were written before it existed must not notice it.
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { simulatedGateway } from "../../support/gateway.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { Jobs, token } from "../client/setup.ts";
import { appsOf, type Ended, HOUR } from "../groups/machine/on-end-kit.ts";
import { openNodeClient } from "../parity/kit.ts";
import { voter } from "./setup.ts";

function assertUnlisted(job: object | undefined): void {
  ok(job !== undefined);
  ok(!JSON.stringify(job).includes("idempotencyKey"));
  ok(!("idempotencyKey" in { ...job }));
  deepEqual(job, structuredClone(job));
}

scenario("get, jobs and onEnd have the handler's key, and a deleted job lacks it", async (nodes) => {
  const ends = new Map<string, Ended>();
  const app = await appsOf(nodes)("app", { onEnd: (job) => void ends.set(job.id, job) });
  const keys = new Map<string, string>();
  app.charges.work(
    ({ id, idempotencyKey }) => {
      keys.set(id, idempotencyKey);
      if (id === "failed") throw new Error("no answer");
      return "paid";
    },
    { attempts: 1 },
  );
  await app.charges.add("tea", { id: "added" });
  await app.emit("pizza", { id: "failed", idempotencyKey: "charge/pizza" });
  await app.emit("soup", { id: "done" });
  await app.emit("cake", { id: "deleted", ...HOUR });
  await app.charges.delete("deleted");
  await nodes.sleep(5_000);
  equal(new Set(keys.values()).size, 3);
  for (const [id, key] of keys) {
    const copies = [app.charges.get(id), ...(id === "added" ? [] : [ends.get(id)])];
    for (const job of copies) {
      equal(job?.idempotencyKey, key);
      assertUnlisted(job);
    }
  }
  equal([...app.charges.jobs("failed")][0]?.idempotencyKey, keys.get("failed"));
  deepEqual(ends.get("done"), { id: "done", value: "soup", ok: true, result: "paid" });
  deepEqual([ends.get("deleted")?.ok, ends.get("deleted")?.idempotencyKey], [false, undefined]);
});

scenario("a copy of a job can be stored, and can get the application's own idempotencyKey", async (nodes) => {
  const queue = (await voter(nodes, "member")).collection(Jobs);
  await queue.add("tea", { id: "a" });
  const job = queue.get("a") as object;
  await queue.add(job as never, { id: "b" });
  deepEqual(queue.get("b")?.value, { ...job });
  const fields = { ...job, idempotencyKey: "mine" };
  deepEqual(Object.assign(job, { idempotencyKey: "mine" }), fields);
});

scenario("a client has the key in get, in jobs and in a transaction", async (nodes) => {
  const group = await voter(nodes, "member");
  const gateway = simulatedGateway({ group, collections: [Jobs], token });
  const env = nodes.world.env("client");
  const own = { clock: env.clock, random: env.random, after: env.after.bind(env) };
  const client = openNodeClient(own, "http://127.0.0.1/", { token, fetch: (url, init) => gateway.fetch(url, init) });
  nodes.onClose(() => client.close());
  const [local, remote] = [group.collection(Jobs), client.collection(Jobs)];
  await local.addMany(["a", "b"].map((id) => ({ id, value: id })));
  const [a, b] = [local.get("a")?.idempotencyKey, local.get("b")?.idempotencyKey];
  match(`${a} ${b}`, /^[0-9a-f]{32} [0-9a-f]{32}$/);
  const { result: read } = await client.transaction(() => remote.get("b"));
  const jobs = [await remote.get("a"), read, ...(await remote.jobs("waiting"))];
  deepEqual(
    jobs.map((job) => job?.idempotencyKey),
    [a, b, a, b],
  );
  for (const job of jobs) assertUnlisted(job);
  equal(await remote.get("none"), undefined);
});
