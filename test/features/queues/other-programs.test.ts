// One program adds jobs or appends to a list, and another, with its own definitions, works them off.
import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import { z } from "zod";
import { queueTable } from "../../../src/cli/commands/status-text.ts";
import { internalsOf } from "../../../src/collections/collection-group.ts";
import { overviewOf } from "../../../src/collections/status-overview.ts";
import { defineList, defineQueue } from "../../../src/index.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../support/groups/problem-kit.ts";

const SEEDS = [1];
const Billing = defineQueue<string>("billing");
const eventsOf = (maxLength: number) => defineList<string>("events", { maxLength });

async function startBoth(nodes: Nodes) {
  const maxBytes = 2 ** 20;
  const shop = (await nodes.start("shop")).collections.join("bus", { expect: 1, maxBytes });
  const billing = (await nodes.start("billing")).collections.join("bus", { leadership: "observer", maxBytes });
  await Promise.all([shop.when.online(), billing.when.online()]);
  return { shop, billing };
}

scenario(
  "the `maxLength` of a program that does not insert into a list evicts nothing",
  async (nodes) => {
    const { shop, billing } = await startBoth(nodes);
    const [owned, outdated] = [shop.collection(eventsOf(100)), billing.collection(eventsOf(3))];
    billing.collection(Billing).follow(outdated);
    await owned.pushMany(Array(50).fill("event"));
    await nodes.sleep(2_000);
    deepEqual([shop.collection(Billing).counts.waiting, owned.length], [50, 50]);
    await outdated.splice(0, 1);
    equal(outdated.length, 49);
  },
  SEEDS,
);

scenario(
  "the items that a stopped follower has left show as lag, as `no-worker` and in `group-full`",
  async (nodes) => {
    const { shop, billing } = await startBoth(nodes);
    const [events, queue] = [shop.collection(eventsOf(3)), billing.collection(Billing)];
    const follower = queue.follow(billing.collection(eventsOf(3)));
    await nodes.sleep(1_000);
    await follower.close();
    await events.pushMany(Array(40).fill("event"));
    match(nodes.network("shop").metrics(), /^mosaik_queue_lag_items.*"billing"\} 40$/m);
    const state = internalsOf(shop)?.member.requireState();
    ok(state);
    match(queueTable(overviewOf(state, 0, 10).queues ?? []), /LAG\nbilling +none .* 40$/m);
    await expectProblem(nodes, "shop", "no-worker", /queue `billing`.*calls `follow` and `work`/);
    await rejects(events.push("x".repeat(800_000)), {
      code: "group-full",
      message: /queue `billing` has not taken 40 of the items in `events`/,
    });

    queue.follow(billing.collection(eventsOf(3)));
    queue.work(() => {});
    await expectResolved(nodes, "shop", "no-worker");
    await nodes.sleep(2_000);
    match(nodes.network("shop").metrics(), /^mosaik_queue_lag_items.*"billing"\} 0$/m);
    equal((await events.push("next")).result, 3);
  },
  SEEDS,
);

scenario(
  "a worker warns once about jobs that its schema rejects, and runs them unchanged",
  async (nodes) => {
    const { shop, billing } = await startBoth(nodes);
    const seen: unknown[] = [];
    billing
      .collection(defineQueue("charges", { schema: z.object({ cents: z.number() }) }))
      .work(({ value }) => void seen.push(value));
    const values = [{ cents: 1, note: "new" }, { cents: "2" }, { cents: "3" }];
    for (const value of values) await shop.collection(defineQueue("charges")).run(value, { id: `job-${value.cents}` });
    deepEqual(seen, values);
    const warnings = nodes.log.filter(({ message }) => message.includes("this worker's `schema`"));
    deepEqual(
      warnings.map(({ level, fields }) => [level, fields.queue, fields.id, fields.path]),
      [["warn", "charges", "job-2", "cents"]],
    );
  },
  SEEDS,
);
