// A command that keeps throwing is tried first, so that the other commands do not wait for a rebuild each time.
import { equal, ok, rejects } from "node:assert/strict";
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
