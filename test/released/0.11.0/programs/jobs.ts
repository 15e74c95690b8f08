// Written against version 0.11.0. Later versions must compile and run it unchanged.
import { rejects } from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { defineMachine, defineQueue, Network } from "mosaik";
import { connect, type Job } from "mosaik/client";
import { gateway } from "mosaik/gateway";

const Payments = defineQueue<string>("payments");
const Till = defineMachine("till", {
  state: () => ({}),
  commands: {
    charge(): void {
      throw new Error("a bug in a command");
    },
  },
  queries: {},
});

const network = await Network.create("food", { expect: 1, listen: "127.0.0.1:0", logger: false });
const group = network.collections.join("jobs");
const till = network.groups.join("till", { machine: Till });
const calls = gateway({ group, collections: [Payments], authorize: () => ({ id: "shop", read: true, write: true }) });
const server = createServer(calls);
await Promise.all([once(server.listen(0, "127.0.0.1"), "listening"), network.when.ready()]);
const client = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`, { token: "token-of-the-shop" });

// A stated `attempts` is a limit, even for `machine-failed`.
const keys = new Set<string | undefined>();
async function charge({ idempotencyKey }: Job<string>): Promise<void> {
  keys.add(idempotencyKey);
  await till.execute("charge");
}
const payments = client.collection(Payments);
payments.work(charge, { backoffMs: 1 });
await rejects(group.collection(Payments).run("soup", { id: "soup", attempts: 2 }));
const job = await payments.get("soup");
keys.add(job?.idempotencyKey).add((await group.collection(Payments).get("soup"))?.idempotencyKey);
console.log(`${keys.size} key, ${job?.state} after ${job?.attempts} attempts`);

await client.close();
await calls.close();
server.close();
server.closeAllConnections();
await network.close();
