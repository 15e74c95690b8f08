import { idempotencyKeyOfName } from "../../../src/collections/queue/idempotency-key.ts";
import { silentLogger } from "../../../src/env/index.ts";
import { hashBytes, Identity, secretsOf, UniqueId } from "../../../src/identity/index.ts";
import { encodeSearch } from "../../../src/inspection/collection-search.ts";
import { InspectionClient, TOPIC, type VisitError } from "../../../src/inspection/index.ts";
import type { Nodes } from "../../support/groups/nodes.ts";
import { secret } from "../0.5.0/shop.ts";
import { deliver, openDiner } from "../0.10.0/diner.ts";

/** Returns what `mosaik status`, `mosaik timers` and `mosaik jobs` receive from a node that runs a workflow. */
export async function inspect(nodes: Nodes) {
  const diner = openDiner(await nodes.start("ada", { nodeName: "ada", secret }));
  const { orders, jobs, payments } = diner;
  const delivery = deliver(diner);
  await orders.executeMany([
    { place: "pizza" },
    { remind: { id: "remind/later", afterMs: 500_000 } },
    { remind: { id: "remind/größer", afterMs: 400_000 } },
    { remind: { id: "other", afterMs: 300_000 } },
  ]);
  await payments.add("soup", { id: "soup", key: "table 7" });
  await nodes.sleep(5_000);
  await delivery.close();

  const env = nodes.world.env("client");
  const identity = Identity.fromSeed(hashBytes("client"));
  const transport = nodes.wire.transport({ env, identity, address: "10.9.9.9:1" });
  const network = UniqueId.from("test");
  const secrets = secretsOf(secret);
  const client = new InspectionClient({ env, identity, transport, network, secrets, logger: silentLogger });
  const visit = await client.visit(undefined, ["10.0.0.1:7000"], new AbortController().signal);
  const queue = { group: jobs.id, proof: new Uint8Array(), collection: "payments", isCurrent: true, known: undefined };
  const search = (filter: { key: string } | { hashOfName: string }) =>
    visit.ask(TOPIC.jobs, 0, { ...queue, ...encodeSearch({ ...filter, offset: 0, limit: 10 }) });
  const listTimers = (group: UniqueId) =>
    visit.listTimers({ group, isCurrent: true, prefix: "remind/", limit: 10 }, undefined);
  const documents = {
    report: await visit.ask(TOPIC.report),
    timers: await listTimers(orders.id),
    refusal: await listTimers(jobs.id).catch(({ code }: VisitError) => code),
    byKey: await search({ key: "table 7" }),
    byName: await search({ hashOfName: idempotencyKeyOfName("jobs", "payments", "charge/pizza") }),
  };
  await client.close();
  return documents;
}
