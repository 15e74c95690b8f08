// A gateway next to the real code of 0.3.0, which has no sessions. It needs the git history.
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import type { SimulatedNode } from "../../../src/sim/simulation.ts";
import { serve, serveOne } from "../../features/gateway/kit.ts";
import { nodes, underSeeds } from "../../features/services/kit.ts";
import { exportOf, simulated } from "../../released/stored-nodes.ts";
import { putBackup } from "../../sim/disks/backups.ts";
import { CURRENT, defineLocks, defineMap, defineQueue, releaseOf } from "../builds/builds.ts";

const release = await releaseOf("0.3.0");
const COUNT = ["orders", "increment", "count"];
const ACQUIRE = ["doors", "acquire", "front", { claim: 1, leaseMs: 60_000 }];
const join = ({ network }: SimulatedNode, expect = 3) => network.collections.join("shop", { expect });

test("only sessions wait for the upgrade, whichever version leads", () =>
  underSeeds(async (sim) => {
    sim.creatorOf = ({ name }) => (name === "ada" ? CURRENT : release).createNode;
    const [ada, bob, cyd] = await nodes(sim, "ada", "bob", "cyd");
    const [group, old, other] = [join(ada), join(bob), join(cyd)];
    await Promise.all([group, old, other].map(({ when }) => when.online()));
    const { call, numbered } = serve(group);
    let count = 0;
    for (const { name: id, peerId } of [ada, bob]) {
      await group.transferLeadership(peerId);
      await sim.sleep(1_000);
      deepEqual(await numbered(1, COUNT, ACQUIRE), ["command-unsupported", "command-unsupported"]);
      deepEqual(await numbered(undefined, ["doors", "renew", "front", { claim: 1 }]), ["command-unsupported"]);
      equal(await call(...COUNT), ++count);
      equal(
        await call("", "transaction", { checks: [["mode", null, 0]], writes: [["mails", "add", 1, { id }]] }),
        true,
      );
      const take = async () => (await call("mails", "take", { worker: id, waitMs: 2_000 })).jobs[0].lease;
      equal(await call("mails", "fail", await take(), { postpone: true }), true);
      equal(await call("mails", "fail", await take(), { message: "busy", delayMs: 0 }), true);
      const lease = await take();
      equal(await call("mails", "save", lease, { result: 50 }), true);
      equal(await call("mails", "finish", lease, { result: "sent", writes: [COUNT] }), true);
      await call("mails", "take", { worker: id, stop: true });
      equal(await call("orders", "get", "count"), ++count);
      await old.sync();
      equal(old.collection(defineMap("orders")).get("count"), count);
      equal(old.collection(defineQueue("mails")).get(id)?.state, "done");
    }

    sim.creatorOf = () => CURRENT.createNode;
    for (const node of [bob, cyd]) {
      deepEqual(await numbered(1, COUNT), ["command-unsupported"]);
      await node.restart();
      await Promise.all([join(node).when.online(), sim.sleep(5_000)]);
    }
    for (let left = 60; left > 0 && (await numbered(1, COUNT))[0] === "command-unsupported"; left--)
      await sim.sleep(15_000);
    deepEqual(await numbered(1, COUNT), [count + 1]);
    ok((await numbered(2, ACQUIRE))[0] > 0);
  }));

test("0.3.0 restores an export with open sessions, and keeps their locks until the lease ends", async () => {
  const { backup, token } = await simulated(async (world) => {
    const { group, numbered } = await serveOne(world);
    const waiter = ["doors", "acquire", "front", { claim: 2, wait: true }];
    const [token] = await numbered(1, ACQUIRE, waiter, COUNT, ["stock", "increment", "tea", -1]);
    const backup = await exportOf(group);
    deepEqual(await numbered(2, COUNT), [2], "the export leaves the live session alone");
    return { backup, token };
  });
  await underSeeds(async (sim) => {
    sim.creatorOf = () => release.createNode;
    const [ada] = await nodes(sim, "ada");
    putBackup(ada, "shop", backup);
    const group = join(ada, 1);
    await group.when.online();
    equal(group.collection(defineMap("orders")).get("count"), 1);
    const doors = group.collection(defineLocks("doors"));
    equal(await doors.tryAcquire("front"), undefined);
    await sim.sleep(90_000);
    ok(((await doors.tryAcquire("front"))?.token ?? 0) > token);
  });
});
