import { silentLogger } from "../../../src/env/index.ts";
import { hashBytes, Identity, idOfName, secretsOf, UniqueId } from "../../../src/identity/index.ts";
import { defineLocks, defineMap, defineStream, type PeerId } from "../../../src/index.ts";
import { InspectionClient, TOPIC } from "../../../src/inspection/index.ts";
import { issueJwt, jwtValidator } from "../../../src/tickets/index.ts";
import type { Nodes } from "../../support/groups/nodes.ts";

const NETWORK = UniqueId.from("test");
const ADDRESS = "10.0.0.1:7000";
const secret = ["the new throwaway secret", "the old throwaway secret"];
const key = hashBytes("a throwaway signing key");
const tickets = (peer: PeerId) => issueJwt({ key, peer, expiresInMs: 3_600_000 });

/** Returns the JSON documents that `mosaik status` and `mosaik get` receive from a node with tickets, two secrets, collections and a stream. */
export async function inspect(nodes: Nodes) {
  await startCluster(nodes);
  const env = nodes.world.env("client");
  const identity = Identity.fromSeed(hashBytes("client"));
  const transport = nodes.wire.transport({ env, identity, address: "10.9.9.9:1" });
  const client = new InspectionClient({
    env,
    identity,
    transport,
    network: NETWORK,
    secrets: secretsOf(secret),
    logger: silentLogger,
  });
  await client.present([tickets]);
  const visit = await client.visit(undefined, [ADDRESS], new AbortController().signal);
  const request = {
    group: idOfName(NETWORK, "shop"),
    proof: new Uint8Array(0),
    key: undefined,
    isCurrent: true,
    known: undefined,
  };
  const documents = {
    report: await visit.ask(TOPIC.report),
    events: await visit.ask(TOPIC.events),
    history: await visit.ask(TOPIC.history),
    map: await visit.ask(TOPIC.content, 0, { ...request, collection: "stock" }),
    locks: await visit.ask(TOPIC.content, 0, { ...request, collection: "locks" }),
  };
  await client.close();
  return documents;
}

/** Starts three voters and a node without a ticket, and kills one voter, so that the report has problems too. */
async function startCluster(nodes: Nodes): Promise<void> {
  const start = async (nodeName: string) => {
    const require = { ticket: jwtValidator({ keys: key }) };
    const network = await nodes.start(nodeName, { nodeName, secret, tickets, require });
    return { network, shop: network.collections.join("shop", { expect: 3 }) };
  };
  const [ada, bob] = [await start("ada"), await start("bob"), await start("cyd")] as const;
  await ada.shop.collection(defineMap<string | bigint, string>("stock")).setMany([
    ["tea", "green"],
    [7n, "black"],
  ]);
  await ada.shop.transferLeadership(ada.network.peerId);
  await ada.shop.collection(defineLocks("locks")).acquire("order");
  const Prices = defineStream<number>("prices");
  const producer = ada.network.streams.produce(Prices);
  bob.network.streams.consume(Prices);
  await producer.when.subscribed();
  await nodes.sleep(6_000);
  await producer.sendMany([1, 2, 3]);
  await nodes.start("eve", { nodeName: "eve", secret });
  nodes.kill("cyd");
  await nodes.sleep(15_000);
}
