// The leader frees the writer lock of a process that has crashed, and of no other.
import { deepEqual, doesNotReject, ok } from "node:assert/strict";
import { CURRENT, openDatabase } from "../../compat/builds/builds.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { holdAndQueue, migrations, openMembers, waitAfter } from "./crashed-holder-kit.ts";
import { column } from "./kit.ts";

const openThree = (nodes: Nodes) => openMembers(nodes, [CURRENT, CURRENT, CURRENT]);

for (const [role, at] of [
  ["the leader", 0],
  ["one follower", 1],
  ["the other follower", 2],
] as const)
  scenario(`writes continue within half a second after ${role} was killed with the lock`, async (nodes) => {
    const members = await openThree(nodes);
    const [victim, survivor] = [members[at], members[at === 1 ? 2 : 1]];
    await holdAndQueue(nodes, victim.db);
    const waitedMs = await waitAfter(nodes, survivor.db, () => nodes.kill(victim.name));
    ok(waitedMs < 500, `${waitedMs} ms`);
  });

scenario("writes continue a second after an observer was killed with the lock", async (nodes) => {
  const [, follower] = await openThree(nodes);
  await holdAndQueue(nodes, openDatabase(await nodes.start("dan"), "shop", { leadership: "observer", migrations }));
  const waitedMs = await waitAfter(nodes, follower.db, () => nodes.kill("dan"));
  ok(waitedMs < 1_200, `${waitedMs} ms`);
});

scenario("a holder whose host has lost power keeps its lease", async (nodes) => {
  const [leader, follower] = await openThree(nodes);
  await holdAndQueue(nodes, follower.db);
  const waitedMs = await waitAfter(nodes, leader.db, () => nodes.kill(follower.name, { silent: true }));
  ok(waitedMs > 4_000 && waitedMs < 6_000, `${waitedMs} ms`);
});

scenario("a holder whose connections are reset keeps the lock", async (nodes) => {
  const [leader, ...followers] = await openThree(nodes);
  for (const { name, db } of followers) {
    let write: Promise<unknown> | undefined;
    const holding = db.transaction(async (tx) => {
      await tx.query("INSERT INTO log SELECT count(*) FROM log RETURNING tag");
      write = leader.db.query("INSERT INTO log VALUES ('later')");
      ok(nodes.reset(name, leader.name) > 0);
      await nodes.sleep(2_000);
    });
    await doesNotReject(holding);
    await write;
  }
  deepEqual(await column(leader.db, "SELECT tag FROM log ORDER BY rowid"), [0, "later", 2, "later"]);
});
