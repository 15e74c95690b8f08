import { silentLogger } from "../../../src/env/index.ts";
import { hashBytes, Identity, secretsOf, UniqueId } from "../../../src/identity/index.ts";
import { defineList, defineQueue } from "../../../src/index.ts";
import { InspectionClient, TOPIC } from "../../../src/inspection/index.ts";
import type { Nodes } from "../../support/groups/nodes.ts";
import { secret } from "../0.5.0/shop.ts";
import { openHouse } from "./house.ts";

/** Returns the JSON documents that `mosaik status` and `mosaik backup` receive from a node with tags, an outbox, and a queue that follows a list. */
export async function inspect(nodes: Nodes) {
  const { auctions, jobs } = openHouse(await nodes.start("ada", { nodeName: "ada", tags: ["api"], secret }));
  const orders = jobs.collection(defineList<string>("orders"));
  jobs.collection(defineQueue<string>("billing")).follow(orders);
  await orders.push("vase");
  await auctions.when.online();
  await nodes.sleep(1_000);

  const env = nodes.world.env("client");
  const identity = Identity.fromSeed(hashBytes("client"));
  const transport = nodes.wire.transport({ env, identity, address: "10.9.9.9:1" });
  const network = UniqueId.from("test");
  const secrets = secretsOf(secret);
  const client = new InspectionClient({ env, identity, transport, network, secrets, logger: silentLogger });
  const visit = await client.visit(undefined, ["10.0.0.1:7000"], new AbortController().signal);
  const documents = {
    report: await visit.ask(TOPIC.report),
    listing: (await visit.backUp({ group: auctions.id, step: "describe" }, undefined)).document,
  };
  await client.close();
  return documents;
}
