import { deepEqual } from "node:assert/strict";
import { scenario } from "../../support/groups/nodes.ts";
import { testExchanges } from "../exchanges.ts";
import { missingIn, recording } from "../recordings.ts";
import { takeWhileBehind } from "./behind.ts";

testExchanges("0.11.0");

scenario(
  "a gateway that is behind answers a worker with every field that 0.11.0 sent",
  async (nodes) =>
    deepEqual(
      missingIn(await takeWhileBehind(nodes), recording("0.11.0", "behind"), (leaf) => typeof leaf),
      [],
    ),
  [1],
);
