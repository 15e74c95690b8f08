// The requests over HTTP that the gateway exchanges and the samples of libsql leave out.
import { z } from "zod";
import { defineCell, defineMap } from "../../../src/index.ts";
import { serveOne, TOKEN } from "../../features/gateway/kit.ts";
import type { Nodes } from "../../support/groups/nodes.ts";
import { exchange } from "../0.6.0/libsql.ts";

const TRANSACTIONS = [
  ["CREATE TABLE items (name TEXT UNIQUE)", "INSERT INTO items VALUES ('tea'), ('milk')", "SELECT 1, 2.0, x'ff'"],
  ["INSERT INTO items VALUES ('coffee')", "INSERT INTO items VALUES ('tea')"],
  ["SELECT name FROM items ORDER BY name"],
];

/** Sends transactions as `mosaik sql` does. The second one fails. */
export function sendTransactions(nodes: Nodes) {
  const requests = [...TRANSACTIONS.map((statements) => ({ type: "mosaik_batch", statements })), { type: "close" }];
  return exchange(nodes, [{ path: "pipeline", body: { requests } }]);
}

/** Sends updates as a client does, with a field that the schema strips. */
export async function sendUpdates(nodes: Nodes) {
  const schema = z.object({ name: z.string() });
  const collections = [defineMap("users", { schema }), defineCell("owner", { schema })];
  const { post } = await serveOne(nodes, { token: TOKEN, collections });
  const user = { name: "ada", plan: "free" };
  const calls = [
    ["", "transaction", { checks: [["users", "ada", 0]], writes: [["users", "set", "ada", user]] }],
    ["", "transaction", { checks: [["owner", null, 0]], writes: [["owner", "set", user]] }],
  ];
  return (await post({ calls })).map(({ result, accepted }) => ({ result, accepted }));
}
