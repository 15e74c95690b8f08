// The requests over HTTP that the gateway exchanges and the samples of libsql leave out.
import { z } from "zod";
import { defineCell, defineMap } from "../../../src/index.ts";
import { SESSION, serveOne, TOKEN } from "../../features/gateway/kit.ts";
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

/** Adds two jobs after a cancelled one, and asks for each as a worker. Returns the ids of the jobs that the workers get. */
export async function takeAfterFailure(nodes: Nodes) {
  const { numbered, post } = await serveOne(nodes);
  const after = [{ queue: "mails", id: "draft" }];
  await numbered(1, ["mails", "add", "", { id: "draft" }], ["mails", "add", "", { id: "apology", after }]);
  await numbered(3, ["mails", "cancel", "draft"]);
  const take = async (options: object): Promise<string[]> => {
    const call = ["mails", "take", { after: 0, waitMs: 0, concurrency: 1, attempts: 5, leaseMs: 15_000, ...options }];
    const [{ result }] = await post({ session: SESSION, calls: [call] });
    return result.jobs.map(({ id }: { id: string }) => id);
  };
  const byWorker = await take({ worker: "lenient", runAfterFailure: true });
  await numbered(4, ["mails", "add", "", { id: "report", after, runAfterFailure: true }]);
  return { byWorker, byJob: await take({ worker: "strict" }) };
}
