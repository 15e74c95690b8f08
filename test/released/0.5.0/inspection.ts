import { silentLogger } from "../../../src/env/index.ts";
import { hashBytes, Identity, idOfName, secretsOf, UniqueId } from "../../../src/identity/index.ts";
import { defineTopic } from "../../../src/index.ts";
import { InspectionClient, TOPIC } from "../../../src/inspection/index.ts";
import type { Nodes } from "../../support/groups/nodes.ts";
import { fillShop, fillStock, openStock, secret } from "./shop.ts";

const network = UniqueId.from("test");

/** Returns the JSON documents that `mosaik status` and `mosaik recover` receive from a node with a database, a cache and a topic. */
export async function inspect(nodes: Nodes) {
  const ada = await nodes.start("ada", { nodeName: "ada", secret });
  await fillShop(ada.collections.join("shop", { expect: 1 }));
  await fillStock(openStock(ada));
  const chat = ada.topics.open(defineTopic<string>("chat"));
  await chat.subscribe("room:7");
  await chat.publish("room:7", "hello");

  const env = nodes.world.env("client");
  const identity = Identity.fromSeed(hashBytes("client"));
  const transport = nodes.wire.transport({ env, identity, address: "10.9.9.9:1" });
  const secrets = secretsOf(secret);
  const client = new InspectionClient({ env, identity, transport, network, secrets, logger: silentLogger });
  const visit = await client.visit(undefined, ["10.0.0.1:7000"], new AbortController().signal);
  const documents = {
    report: await visit.ask(TOPIC.report),
    plan: await visit.recover({ group: idOfName(network, "shop"), step: "plan" }, undefined),
  };
  await client.close();
  return documents;
}
