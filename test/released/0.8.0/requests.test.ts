import { deepEqual } from "node:assert/strict";
import { scenario } from "../../support/groups/nodes.ts";
import { recording, withoutAdditions } from "../recordings.ts";
import { sendTransactions, sendUpdates } from "./requests.ts";

const { transactions, updates } = recording<Record<"transactions" | "updates", unknown>>("0.8.0", "requests");

scenario("a database answers the transactions of `mosaik sql` with every field that 0.8.0 sent", async (nodes) => {
  deepEqual(withoutAdditions(await sendTransactions(nodes), transactions), transactions);
});

scenario("a gateway answers an update with the value that the schema accepted, as 0.8.0 did", async (nodes) => {
  deepEqual(await sendUpdates(nodes), updates);
});
