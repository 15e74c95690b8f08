import { deepEqual } from "node:assert/strict";
import { scenario } from "../../support/groups/nodes.ts";
import { recording, withoutAdditions } from "../recordings.ts";
import { exchange } from "./libsql.ts";

scenario("a database answers libsql's requests with every field that 0.6.0 sent", async (nodes) => {
  const recorded = recording<Awaited<ReturnType<typeof exchange>>>("0.6.0", "libsql");
  deepEqual(withoutAdditions(await exchange(nodes, recorded), recorded), recorded);
});
