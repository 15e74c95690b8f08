import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { defineMachine } from "../../../../src/groups/index.ts";
import { runScenario, type Scenario } from "../../../../src/sim/simulate.ts";
import { FIRST_SEED } from "../../../support/seeds.ts";

/** A long array takes several chunks even if it is almost empty, so a snapshot of this state takes many slices but few bytes. */
const Ledger = defineMachine("ledger", {
  state: () => ({ rows: Array.from({ length: 400 }, () => Object.assign(new Array(300), [{ paid: { times: 0 } }])) }),
  commands: {
    payAll({ rows }) {
      for (const [account] of rows) account.paid.times++;
    },
  },
  queries: { times: ({ rows }) => [...new Set(rows.map(([account]) => account.paid.times))] },
});

test("commands that run while a snapshot is encoded count once after a restart, and one seed gives one run", async () => {
  const scenario: Scenario = async (sim) => {
    const members = await sim.group(Ledger, ["ada", "bob", "cyd"], { tuning: { snapshotEveryEntries: 16 } });
    const { ada, bob, cyd } = members;
    await sim.elect(ada);
    // Cyd gets these entries together, so some are already waiting when its snapshot starts.
    sim.cut(cyd, [ada, bob]);
    for (let count = 0; count < 20; count++) await ada.group.execute("payAll");
    sim.heal();
    await sim.sleep(1_000);
    equal((cyd.network.inspect().groups[0] as { raft: { snapshotIndex: number } }).raft.snapshotIndex, 16);
    for (const member of Object.values(members)) member.crash();
    for (const member of Object.values(members)) await member.restart();
    for (const { group } of Object.values(members)) deepEqual((await group.query("times")).result, [20]);
  };
  const { report } = await runScenario(scenario, FIRST_SEED);
  equal(report.verdict, "ok", report.reason);
  deepEqual((await runScenario(scenario, FIRST_SEED)).report, report);
});
