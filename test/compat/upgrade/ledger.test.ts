import { deepEqual } from "node:assert/strict";
import { describe, it } from "node:test";
import * as mosaik from "../../../src/index.ts";
import { Nodes } from "../../support/groups/nodes.ts";
import { FIRST_SEED } from "../../support/seeds.ts";
import { Tally } from "./counters.ts";
import { ledgerOf, type Page } from "./ledger.ts";
import { differences } from "./rolling.ts";

/** Returns the pages of a group that got these numbers of one client. */
function pagesOf(numbers: readonly number[]): Promise<Record<string, Page>> {
  const nodes = new Nodes(FIRST_SEED);
  return nodes.world.run(async () => {
    await using network = await nodes.start("ada");
    const group = network.groups.join("ledger", { expect: 1, machine: ledgerOf(mosaik, false) });
    for (const number of numbers) await group.execute({ note: { client: "ada", number } });
    return (await group.query("pages")).result;
  });
}

describe("a check of upgrades", () => {
  const rows: readonly [what: string, numbers: readonly number[], acknowledged: number, expected: readonly string[]][] =
    [
      ["each number once, in any order", [2, 1, 4, 5, 3], 5, []],
      ["one is lost", [1, 2, 4], 4, ["of 4 commands of ada all up to 2, 1 beyond, 0 again"]],
      ["the last is lost", [1, 2], 3, ["of 3 commands of ada all up to 2, 0 beyond, 0 again"]],
      ["one came twice", [1, 2, 2], 2, ["of 2 commands of ada all up to 2, 0 beyond, 1 again"]],
      ["one came twice, ahead of others", [3, 3, 1, 2], 3, ["of 3 commands of ada all up to 3, 0 beyond, 1 again"]],
    ];
  for (const [what, numbers, acknowledged, expected] of rows) {
    it(what, async () => deepEqual(differences(await pagesOf(numbers), new Map([["ada", acknowledged]])), expected));
  }

  it("reports counters that differ from the writes that all nodes had acknowledged", () => {
    const tally = new Tally();
    tally.add({ ada: 2, shared: 3 });
    tally.add({ bob: 1, shared: 4 });
    deepEqual(tally.differences({ ada: 2, bob: 1, shared: 7 }), []);
    deepEqual(tally.differences({ ada: 3, shared: 6 }), [
      'the counter "ada" is 3 after 2 acknowledged writes',
      'the counter "shared" is 6 after 7 acknowledged writes',
      'the counter "bob" is 0 after 1 acknowledged writes',
    ]);
  });

  it("a client of whom nothing is there", () => {
    deepEqual(differences({}, new Map([["bob", 2]])), ["of 2 commands of bob all up to 0, 0 beyond, 0 again"]);
  });
});
