// A command that keeps throwing is tried first, so that the other commands do not wait for a rebuild each time.
import { equal, ok, rejects } from "node:assert/strict";
import { LIMITS } from "../../../../src/env/index.ts";
import { defineMachine } from "../../../../src/index.ts";
import { scenario } from "../../../support/groups/nodes.ts";

for (const hasSnapshot of [false, true]) {
  scenario(
    `only the first throw of a command rebuilds a state ${hasSnapshot ? "with" : "without"} a snapshot`,
    async (nodes) => {
      let created = 0;
      const machine = defineMachine("bank", {
        state: () => {
          created++;
          return { accounts: new Map([["ada", { cents: 0 }]]) };
        },
        commands: { deposit: ({ accounts }, id: string) => ++(accounts.get(id) as { cents: number }).cents },
      });
      const bank = (await nodes.start("ada")).groups.join("bank", { machine, expect: 1 });
      const depositToUnknown = () => rejects(bank.execute({ deposit: "bob" }), { code: "command-failed" });
      await bank.execute({ deposit: "ada" });
      if (hasSnapshot) await bank.compact();
      const atStart = created;
      await depositToUnknown();
      const afterFirst = created;
      ok(afterFirst > atStart);
      for (let time = 0; time < 5; time++) await depositToUnknown();
      equal(created, afterFirst);
      equal((await bank.execute({ deposit: "ada" })).result, 2);
    },
    [1],
  );
}

scenario(
  "a command is no longer tried once its state has turned out too large to copy",
  async (nodes) => {
    let runs = 0;
    const machine = defineMachine("bank", {
      state: () => ({ accounts: Array.from({ length: LIMITS.trialObjectsMax }, () => ({ cents: 0 })) }),
      commands: {
        deposit: ({ accounts }, at: number) => {
          if (at < 0) runs++;
          return ++(accounts[at] as { cents: number }).cents;
        },
      },
    });
    const bank = (await nodes.start("ada")).groups.join("bank", { machine, expect: 1 });
    const depositToUnknown = () => rejects(bank.execute({ deposit: -1 }), { code: "command-failed" });
    // The leader tries its first commands anyway, to find mistakes.
    await bank.executeMany(Array.from({ length: 1_000 }, () => ({ deposit: 0 })));
    await bank.compact();
    for (let time = 0; time < 2; time++) await depositToUnknown();
    runs = 0;
    for (let time = 0; time < 3; time++) await depositToUnknown();
    equal(runs, 3);
  },
  [1],
);
