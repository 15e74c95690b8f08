// How a member that lacks the log gets the file.
import { doesNotReject, equal, match, ok } from "node:assert/strict";
import { it } from "node:test";
import { withDatabase } from "./kit.ts";
import { byRole, COMPACTING, insert, problemOf, rowCount, simulationOf, watchingFreezes } from "./member-kit.ts";

/** Ten chunks of a transfer. */
const PADDING = "INSERT INTO t (padding) VALUES (zeroblob(2500000))";

it("a new member waits for one slow source, and shows the progress of its copy", () =>
  withDatabase(COMPACTING, async ({ sim, dbs, open }) => {
    await dbs[0].query(PADDING);
    await insert(dbs[0], 40);
    const node = await sim.node("dan");
    const shown = new Set<string>();
    const freezes = await watchingFreezes(
      () => sim.sleep(3_000),
      async () => {
        const db = open(node);
        while (db.group.state !== "online") {
          shown.add(problemOf(node, "waiting"));
          await sim.sleep(500);
        }
        equal(await rowCount(db), 41);
      },
    );
    equal(freezes, 1);
    match([...shown].join("\n"), /copying database `shop` from .*, which is checking its file first/);
    match([...shown].join("\n"), /copying database `shop` from .*: 1 of 3 MiB \(4\d%\)/);
  }));

it("the leader keeps its log from the moment that a voter's source starts to hash its file", () =>
  withDatabase(COMPACTING, async (cluster) => {
    const { sim, open } = cluster;
    const { 0: leader, 1: late } = byRole(cluster);
    late.node.crash();
    await insert(leader.db, 60);
    let written = 60;
    const freezes = await watchingFreezes(
      () => sim.sleep(3_000),
      async () => {
        await late.node.restart();
        // The other follower connects first, so that it can become the source.
        sim.cut(late.node, leader.node);
        const db = open(late.node);
        await sim.sleep(2_000);
        sim.heal();
        for (; db.group.state !== "online"; written++) {
          ok(written < 300, "the copy ends under steady writes");
          await insert(leader.db, 1);
          await sim.sleep(50);
        }
        equal(await rowCount(db), written);
      },
    );
    equal(freezes, 1);
  }));

for (const [when, failingRead] of [
  ["before its offer", 1],
  ["during the transfer", 14],
] as const) {
  it(`a member goes elsewhere immediately if its source's freeze ends ${when}`, () =>
    withDatabase(COMPACTING, async (cluster) => {
      const { sim, dbs, open } = cluster;
      simulationOf(cluster).expectedErrors = /member stopped/;
      await dbs[0].query(PADDING);
      await insert(dbs[0], 40);
      const node = await sim.node("dan");
      const freezes = await watchingFreezes(
        async (freeze, read) => {
          if (freeze === 1 && read >= failingRead) throw new Error("the freeze has ended");
        },
        async () => {
          const db = open(node);
          await doesNotReject(sim.until(() => db.group.state === "online", { withinMs: 4_000 }));
          equal(await rowCount(db), 41);
        },
      );
      equal(freezes, 2);
      for (const db of dbs) equal(db.group.state, "online");
    }));
}

it("an observer copies the file, and follows later writes", () =>
  withDatabase(COMPACTING, async ({ sim, dbs, open }) => {
    await insert(dbs[0], 40);
    const db = open(await sim.node("dan"), { leadership: "observer", expect: undefined });
    await db.when.online();
    await insert(dbs[1], 2);
    equal(await rowCount(db), 42);
  }));
