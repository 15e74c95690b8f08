import { silentLogger } from "../../../src/env/index.ts";
import { hashBytes, Identity, idOfName, secretsOf, UniqueId } from "../../../src/identity/index.ts";
import { defineService } from "../../../src/index.ts";
import { InspectionClient, TOPIC } from "../../../src/inspection/index.ts";
import type { Nodes } from "../../support/groups/nodes.ts";
import { fillOffice, secret } from "./office.ts";

const network = UniqueId.from("test");

/** Returns the JSON documents that `mosaik status` and `mosaik jobs` receive from a node with queues and a service. */
export async function inspect(nodes: Nodes) {
  const ada = await nodes.start("ada", { nodeName: "ada", secret });
  await fillOffice(nodes, ada.collections.join("office", { expect: 1 }));
  const Quotes = defineService<string, number>("quotes");
  ada.services.serve(Quotes, (item) => item.length);
  await ada.services.connect(Quotes).call("tea");
  // The report needs a peer, and the one that `fillOffice` killed may no longer be listed.
  await nodes.start("cyd", { secret });
  await nodes.sleep(1_000);

  const env = nodes.world.env("client");
  const identity = Identity.fromSeed(hashBytes("client"));
  const transport = nodes.wire.transport({ env, identity, address: "10.9.9.9:1" });
  const client = new InspectionClient({
    env,
    identity,
    transport,
    network,
    secrets: secretsOf(secret),
    logger: silentLogger,
  });
  const visit = await client.visit(undefined, ["10.0.0.1:7000"], new AbortController().signal);
  const request = {
    ...{ group: idOfName(network, "office"), proof: new Uint8Array(0), collection: "mail" },
    ...{ isCurrent: true, known: undefined, page: { state: "", offset: 0, limit: 10 } },
  };
  const documents = {
    report: await visit.ask(TOPIC.report),
    jobs: await visit.ask(TOPIC.jobs, 0, { ...request, key: undefined }),
    job: await visit.ask(TOPIC.jobs, 0, { ...request, key: "failed" }),
  };
  await client.close();
  return documents;
}
