import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { problemsIn } from "./database.ts";

const WHOLE = { client: "ada", entries: 3, numbers: 3, last: 3, counted: 1, counter: 1 };
const ACKNOWLEDGED = new Map([["ada", 3]]);

test("lost and repeated writes, half a transaction and a corrupt file are found", () => {
  deepEqual(problemsIn({ integrity: "ok", accounts: [WHOLE] }, ACKNOWLEDGED), []);
  for (const wrong of [{ client: "bob" }, { entries: 4 }, { numbers: 2 }, { last: 4 }, { counter: 2 }])
    equal(problemsIn({ integrity: "ok", accounts: [{ ...WHOLE, ...wrong }] }, ACKNOWLEDGED).length, 1);
  equal(problemsIn({ integrity: "page 2 is never used", accounts: [WHOLE] }, ACKNOWLEDGED).length, 1);
});
