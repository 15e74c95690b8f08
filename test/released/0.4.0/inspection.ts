import { silentLogger } from "../../../src/env/index.ts";
import { hashBytes, Identity, idOfName, secretsOf, UniqueId } from "../../../src/identity/index.ts";
import { defineService } from "../../../src/index.ts";
import { InspectionClient, TOPIC } from "../../../src/inspection/index.ts";
import type { Nodes } from "../../support/groups/nodes.ts";
import { fillDepot, secret } from "./depot.ts";

const network = UniqueId.from("test");

/** Returns the JSON documents that `mosaik status` and `mosaik jobs` receive from a node with a gateway, schedules and a service. */
export async function inspect(nodes: Nodes) {
  const ada = await nodes.start("ada", { nodeName: "ada", secret });
  await fillDepot(ada.collections.join("depot", { expect: 1 }));
  const Quotes = defineService<string, number>("quotes");
  ada.services.serve(Quotes, (item) => item.length);
  await ada.services.connect(Quotes).call("tea");

  const env = nodes.world.env("client");
  const identity = Identity.fromSeed(hashBytes("client"));
  const transport = nodes.wire.transport({ env, identity, address: "10.9.9.9:1" });
  const secrets = secretsOf(secret);
  const client = new InspectionClient({ env, identity, transport, network, secrets, logger: silentLogger });
  const visit = await client.visit(undefined, ["10.0.0.1:7000"], new AbortController().signal);
  const jobs = (collection: string, state: string, key?: string) =>
    visit.ask(TOPIC.jobs, 0, {
      ...{ group: idOfName(network, "depot"), proof: new Uint8Array(0), collection, key },
      ...{ isCurrent: true, known: undefined, page: { state, offset: 0, limit: 10 } },
    });
  const documents = {
    report: await visit.ask(TOPIC.report),
    job: await jobs("parcels", "", "failed"),
    schedules: await jobs("ticks", "schedules"),
  };
  await client.close();
  return documents;
}
