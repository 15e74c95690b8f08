import { equal } from "node:assert/strict";
import { describe, it } from "node:test";
import { voterLost } from "./offline-reason.ts";

describe("the advice for a lost voter", () => {
  const rows = [
    [3, 1, false],
    [4, 1, true],
    [5, 1, false],
    [5, 2, true],
    [7, 1, false],
    [7, 2, true],
  ] as const;
  for (const [voters, lost, isWorthRemoving] of rows) {
    it(`names \`mosaik remove\` only if the group survives more by it: ${lost} of ${voters} are lost`, () => {
      const one = { who: "orders-3", heardMs: 0 };
      equal(voterLost("orders", voters, new Array(lost).fill(one), one).includes("`mosaik remove`"), isWorthRemoving);
    });
  }
});
