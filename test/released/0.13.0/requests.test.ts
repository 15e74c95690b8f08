import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { scenario } from "../../support/groups/nodes.ts";
import { missingIn, recording, withoutAdditions } from "../recordings.ts";
import { simulated } from "../stored-nodes.ts";
import { takeWhileBehind } from "./behind.ts";
import { TASKS } from "./operator.ts";
import { sendTransactions, sendUpdates, takeAfterFailure } from "./requests.ts";

const { transactions, updates, behind, afterFailure } = recording<Record<string, unknown>>("0.13.0", "requests");
const answers = recording<Record<string, unknown>>("0.13.0", "operator");
const typeOf = (leaf: unknown): string => typeof leaf;

scenario("a database answers the transactions of `mosaik sql` with every field that 0.13.0 sent", async (nodes) => {
  deepEqual(withoutAdditions(await sendTransactions(nodes), transactions), transactions);
});

scenario("a gateway answers an update with the value that the schema accepted, as 0.13.0 did", async (nodes) => {
  deepEqual(await sendUpdates(nodes), updates);
});

scenario("a gateway takes `runAfterFailure` from a worker and from a job, as 0.13.0 did", async (nodes) => {
  deepEqual(await takeAfterFailure(nodes), afterFailure);
});

scenario(
  "a gateway that is behind answers a worker with every field that 0.13.0 sent",
  async (nodes) => deepEqual(missingIn(await takeWhileBehind(nodes), behind, typeOf), []),
  [1],
);

for (const [name, perform] of Object.entries(TASKS)) {
  test(`a node answers an operator with every field that 0.13.0 sent: ${name}`, async () => {
    deepEqual(missingIn(await simulated<unknown>(perform), answers[name], typeOf), []);
  });
}
