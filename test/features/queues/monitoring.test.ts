// What operators see of a queue: the problem `no-worker`, and metrics.
import { deepEqual, doesNotMatch, equal, ok } from "node:assert/strict";
import { defineQueue } from "../../../src/collections/index.ts";
import { LIMITS } from "../../../src/env/index.ts";
import { Rejection } from "../../../src/index.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../support/groups/problem-kit.ts";

const SEEDS = [1];

async function alone(nodes: Nodes) {
  const network = await nodes.start("ada");
  const group = network.collections.join("shop", { expect: 1 });
  await group.when.online();
  const queue = (name: string) => group.collection(defineQueue<number>(name));
  return { network, group, queue };
}

scenario(
  "no-worker starts after a minute without a worker, keeps the node ready, and ends with its cause",
  async (nodes) => {
    const { network, group, queue } = await alone(nodes);
    const stuck = (): readonly unknown[] =>
      network.status().problems.map(({ code, message }) => [code, /queue `(\w+)`/.exec(message)?.[1]].join(" "));
    const names = ["worked", "paused", "cleared", "closed"];
    const busy = queue("restarted").work(
      ({ signal }) => new Promise((resolve) => signal.addEventListener("abort", () => resolve())),
    );
    for (const name of [...names, "restarted", "restarted", "resting"]) await queue(name).add(1);
    await queue("resting").pause();
    await queue("later").add(1, { delayMs: 3_600_000 });
    await nodes.sleep(55_000);
    deepEqual(stuck(), []);
    // Its jobs are old, but it has only just lost its worker.
    await busy.close({ signal: AbortSignal.abort() });
    await nodes.sleep(8_000);
    deepEqual(
      stuck(),
      names.map((name) => `no-worker ${name}`),
    );
    await expectProblem(nodes, "ada", "no-worker", /of group `shop`.*: start a process that calls `work` on it/);
    ok(network.status().ready);

    queue("worked").work(() => {});
    await queue("paused").pause();
    await queue("cleared").clear();
    await nodes.sleep(2_000);
    deepEqual(stuck(), ["no-worker closed"]);
    await group.close();
    await expectResolved(nodes, "ada", "no-worker", 1_000);
  },
  SEEDS,
);

scenario(
  "metrics show a queue's jobs, its oldest waiting job, its workers and this node's attempts",
  async (nodes) => {
    const { network, group, queue } = await alone(nodes);
    const mail = queue("mail");
    const value = (name: string, label = ""): number => {
      const series = `mosaik_queue_${name}\\{group="shop",network="\\w+",queue="mail"${label}\\}`;
      return Number(new RegExp(`^${series} (.*)$`, "m").exec(network.metrics())?.[1]);
    };
    await mail.add(0, { at: new Date(1) });
    await mail.addMany([1, 2].map((value) => ({ value })));
    await nodes.sleep(5_000);
    deepEqual(
      [value("jobs", ',state="waiting"'), Math.round(value("oldest_waiting_seconds")), value("workers")],
      [3, 5, 0],
    );

    const worker = mail.work(async (job) => {
      if (job.value === 1) throw new Rejection("bounced");
      if (job.value === 2) await job.finish(() => {});
    });
    await group.when.matches(() => mail.counts.done + mail.counts.failed === 3);
    await mail.pause();
    deepEqual([value("oldest_waiting_seconds"), value("workers"), value("paused")], [0, 1, 1]);
    const attempts = (): readonly number[] =>
      ["done", "failed"].map((one) => value("attempts_total", `,result="${one}"`));
    deepEqual(attempts(), [2, 1]);

    await mail.resume();
    await mail.clear();
    deepEqual([value("jobs", ',state="done"'), ...attempts()], [0, 2, 1]);
    // Only its worker has kept the queue in the group.
    await worker.close();
    doesNotMatch(network.metrics(), /mosaik_queue_\w+\{/);
    await mail.add(0);
    deepEqual(attempts(), [0, 0]);
    await group.close();
    doesNotMatch(network.metrics(), /mosaik_queue_\w+\{/);
  },
  SEEDS,
);

scenario(
  "queues beyond the limit share one label, until a deleted queue gives up its own",
  async (nodes) => {
    const { network, queue } = await alone(nodes);
    const max = LIMITS.queuesInMetricsMax;
    const waiting = (): readonly string[] => network.metrics().match(/queue="[^"]*",state="waiting"\} \d+/g) ?? [];
    await Promise.all(Array.from({ length: max + 2 }, (_, at) => queue(`tenant ${at}`).add(1)));
    equal(waiting().length, max + 1);
    await queue("tenant 0").clear();
    await queue("late").add(1);
    equal(waiting().length, max + 1);
    ok(waiting().includes('queue="(others)",state="waiting"} 2'));
    ok(waiting().includes(`queue="tenant ${max}",state="waiting"} 1`));
    doesNotMatch(network.metrics(), /"tenant 0"/);
  },
  SEEDS,
);
