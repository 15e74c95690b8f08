// The leader frees the writer lock of a process that has crashed, and of no other.
import { deepEqual, doesNotReject, ok } from "node:assert/strict";
import { hashBytes } from "../../../src/identity/index.ts";
import { CURRENT, openDatabase } from "../../compat/builds/builds.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { holdAndQueue, migrations, openMembers, waitAfter } from "./crashed-holder-kit.ts";
import { column } from "./kit.ts";

const openThree = (nodes: Nodes) => openMembers(nodes, [CURRENT, CURRENT, CURRENT]);

/** It has the same peer id after a restart. */
async function openObserver(nodes: Nodes) {
  const network = await nodes.start("dan", { identitySeed: hashBytes("dan") });
  return { name: "dan", db: openDatabase(network, "shop", { leadership: "observer", migrations }) };
}

for (const [role, at] of [
  ["the leader", 0],
  ["one follower", 1],
  ["the other follower", 2],
] as const)
  scenario(`writes continue within 0.2 s after ${role} was killed with the lock`, async (nodes) => {
    const members = await openThree(nodes);
    const [victim, survivor] = [members[at], members[at === 1 ? 2 : 1]];
    await holdAndQueue(nodes, victim.db);
    const waitedMs = await waitAfter(nodes, survivor.db, () => nodes.kill(victim.name));
    ok(waitedMs < 200, `${waitedMs} ms`);
  });

scenario("writes continue within 0.2 s after an observer was killed with the lock", async (nodes) => {
  const [, follower] = await openThree(nodes);
  await holdAndQueue(nodes, (await openObserver(nodes)).db);
  const waitedMs = await waitAfter(nodes, follower.db, () => nodes.kill("dan"));
  ok(waitedMs < 200, `${waitedMs} ms`);
});

scenario("a holder whose host has lost power keeps its lease", async (nodes) => {
  const [leader, follower] = await openThree(nodes);
  await holdAndQueue(nodes, follower.db);
  const waitedMs = await waitAfter(nodes, leader.db, () => nodes.kill(follower.name, { silent: true }));
  ok(waitedMs > 4_000 && waitedMs < 6_000, `${waitedMs} ms`);
});

for (const [fault, cutMs] of [
  ["whose connections are reset", 0],
  ["that is cut off for 1.5 s after a reset", 1_500],
] as const)
  scenario(`a holder ${fault} keeps the lock`, async (nodes) => {
    const [leader, ...followers] = await openThree(nodes);
    const holders = [...followers, await openObserver(nodes)];
    for (const { name, db } of holders) {
      const others = [leader, ...holders].map((one) => one.name).filter((other) => other !== name);
      let write: Promise<unknown> | undefined;
      const holding = db.transaction(async (tx) => {
        await tx.query("INSERT INTO log SELECT count(*) FROM log RETURNING tag");
        write = leader.db.query("INSERT INTO log VALUES ('later')");
        await nodes.sleep(100);
        ok(nodes.reset(name, leader.name) > 0);
        for (const other of others) nodes.reset(name, other);
        nodes.cut([name], others);
        await nodes.sleep(cutMs);
        nodes.heal();
        await nodes.sleep(2_000);
      });
      await doesNotReject(holding);
      await write;
    }
    deepEqual(await column(leader.db, "SELECT tag FROM log ORDER BY rowid"), [0, "later", 2, "later", 4, "later"]);
  });

scenario("a process that has replaced a crashed holder keeps its own lock", async (nodes) => {
  const [leader, follower] = await openThree(nodes);
  await holdAndQueue(nodes, (await openObserver(nodes)).db);
  await waitAfter(nodes, leader.db, () => nodes.kill("dan"));
  const { db } = await openObserver(nodes);
  let write: Promise<unknown> | undefined;
  await db.transaction(async (tx) => {
    await tx.query("INSERT INTO log SELECT count(*) FROM log RETURNING tag");
    await leader.db.group.transferLeadership(nodes.network(follower.name).peerId);
    write = follower.db.query("INSERT INTO log VALUES ('later')");
    await nodes.sleep(2_000);
  });
  await write;
  deepEqual(await column(leader.db, "SELECT tag FROM log ORDER BY rowid"), ["kept", 1, "later"]);
});
