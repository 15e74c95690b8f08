// The JSON documents that the CLI receives from a node. Together, the scenes fill the optional fields too.
import { idempotencyKeyOfName } from "../../../src/collections/queue/idempotency-key.ts";
import { silentLogger } from "../../../src/env/index.ts";
import { hashBytes, Identity, idOfName, secretsOf, UniqueId } from "../../../src/identity/index.ts";
import * as mosaik from "../../../src/index.ts";
import { encodeSearch } from "../../../src/inspection/collection-search.ts";
import { InspectionClient, TOPIC, type VisitError } from "../../../src/inspection/index.ts";
import { issueJwt, jwtValidator } from "../../../src/tickets/index.ts";
import { restartAsNew, startOrders } from "../../features/groups/diagnostics/replaced-voters-kit.ts";
import { NETWORK_SECRET } from "../../features/inspection/status-kit.ts";
import { blockLeaders, dropLink, fillDisks, keepCalling, startShop } from "../../features/inspection/symptoms-kit.ts";
import { holdLock, INSERT, startSales } from "../../features/inspection/writer-lock-kit.ts";
import { FileDisk } from "../../sim/disks/file-disk.ts";
import type { Nodes } from "../../support/groups/nodes.ts";
import { fillOffice, secret } from "../0.3.0/office.ts";
import { fillDepot } from "../0.4.0/depot.ts";
import { openHouse } from "../0.9.0/house.ts";
import { deliver, openDiner, ordersMachine } from "../0.10.0/diner.ts";

const NETWORK = UniqueId.from("test");
const key = hashBytes("a throwaway signing key");
const tickets = (peer: mosaik.PeerId) => issueJwt({ key, peer, expiresInMs: 3_600_000 });

/** Connects to the node that started first. */
async function visitOf(nodes: Nodes, secrets: string | readonly string[] = secret) {
  const env = nodes.world.env("client");
  const identity = Identity.fromSeed(hashBytes("client"));
  const transport = nodes.wire.transport({ env, identity, address: "10.9.9.9:1" });
  const options = { env, identity, transport, network: NETWORK, secrets: secretsOf(secrets), logger: silentLogger };
  const client = new InspectionClient(options);
  nodes.onClose(() => client.close());
  await client.present([tickets]);
  return client.visit(undefined, ["10.0.0.1:7000"], new AbortController().signal);
}

async function reportOf(nodes: Nodes) {
  return { report: await (await visitOf(nodes, NETWORK_SECRET)).ask(TOPIC.report) };
}

function readOf(group: string, collection: string, key?: string, state = "") {
  const request = { group: idOfName(NETWORK, group), proof: new Uint8Array(), collection, key };
  return { ...request, isCurrent: true, known: undefined, page: { state, offset: 0, limit: 10 } };
}

/** Three voters with tickets, two secrets and a stream, of which one is dead, and a node without a ticket. */
async function cluster(nodes: Nodes) {
  const secret = ["the new throwaway secret", "the old throwaway secret"];
  const start = async (nodeName: string) => {
    const require = { ticket: jwtValidator({ keys: key }) };
    const network = await nodes.start(nodeName, { nodeName, secret, tickets, require });
    return { network, shop: network.collections.join("shop", { expect: 3 }) };
  };
  const [ada, bob] = [await start("ada"), await start("bob"), await start("cyd")] as const;
  await ada.shop.collection(mosaik.defineMap<string | bigint, string>("stock")).setMany([
    ["tea", "green"],
    [7n, "black"],
  ]);
  await ada.shop.transferLeadership(ada.network.peerId);
  await ada.shop.collection(mosaik.defineLocks("locks")).acquire("order");
  const Prices = mosaik.defineStream<number>("prices");
  const producer = ada.network.streams.produce(Prices);
  bob.network.streams.consume(Prices);
  await producer.when.subscribed();
  await nodes.sleep(6_000);
  await producer.sendMany([1, 2, 3]);
  await nodes.start("eve", { nodeName: "eve", secret });
  nodes.kill("cyd");
  await nodes.sleep(15_000);
  const visit = await visitOf(nodes, secret);
  return {
    report: await visit.ask(TOPIC.report),
    events: await visit.ask(TOPIC.events),
    history: await visit.ask(TOPIC.history),
    map: await visit.ask(TOPIC.content, 0, { ...readOf("shop", "stock"), page: undefined }),
    locks: await visit.ask(TOPIC.content, 0, { ...readOf("shop", "locks"), page: undefined }),
  };
}

/** Jobs in every state, schedules, a gateway, a service and a topic. */
async function office(nodes: Nodes) {
  const ada = await nodes.start("ada", { nodeName: "ada", secret });
  await fillOffice(nodes, ada.collections.join("office", { expect: 1 }));
  await fillDepot(ada.collections.join("depot", { expect: 1 }));
  const Quotes = mosaik.defineService<string, number>("quotes");
  ada.services.serve(Quotes, (item) => item.length);
  await ada.services.connect(Quotes).call("tea");
  await ada.topics.open(mosaik.defineTopic<string>("chat")).subscribe("room:7");
  const visit = await visitOf(nodes);
  const jobs = (...read: Parameters<typeof readOf>) => visit.ask(TOPIC.jobs, 0, readOf(...read));
  return {
    report: await visit.ask(TOPIC.report),
    jobs: await jobs("office", "mail"),
    rejected: await jobs("office", "mail", "failed"),
    behind: await jobs("office", "mail", "waiting"),
    running: await jobs("office", "mail", "running"),
    failed: await jobs("depot", "parcels", "failed"),
    schedules: await jobs("depot", "ticks", undefined, "schedules"),
    plan: await visit.recover({ group: idOfName(NETWORK, "office"), step: "plan" }, undefined),
  };
}

/** A node with tags, a zone, an outbox, a queue that follows a list, a continuous backup, an unjoined store and a hidden group. */
async function house(nodes: Nodes) {
  const groupSecret = "the secret of the hidden group";
  const disk = new FileDisk(nodes.world.random.fork("disk"));
  const ada = await nodes.start("ada", { nodeName: "ada", tags: ["api"], zone: "eu-1a", secret, disk });
  const { auctions, jobs } = openHouse(ada);
  const orders = jobs.collection(mosaik.defineList<string>("orders"));
  jobs.collection(mosaik.defineQueue<string>("billing")).follow(orders);
  await orders.push("vase");
  const options = { expect: 1, machine: ordersMachine() };
  const closed = ada.groups.join("closed", options);
  for (const group of [closed, ada.groups.join("hidden", { ...options, secret: groupSecret })])
    await group.execute({ remind: { id: "pizza", afterMs: 400_000 } });
  await closed.close();
  await nodes.sleep(90_000);
  const visit = await visitOf(nodes);
  await visit.backUp({ group: auctions.id, step: "revision", intervalMs: 60_000 }, undefined);
  return {
    report: await visit.askAboutGroups(TOPIC.report, 0, secretsOf(groupSecret)),
    listing: (await visit.backUp({ group: auctions.id, step: "describe" }, undefined)).document,
  };
}

/** A workflow with timers, whose jobs are searched. */
async function diner(nodes: Nodes) {
  const diner = openDiner(await nodes.start("ada", { nodeName: "ada", secret }));
  deliver(diner);
  await diner.orders.executeMany([
    { place: "pizza" },
    { remind: { id: "remind/größer", afterMs: 400_000 } },
    { remind: { id: "other", afterMs: 300_000 } },
  ]);
  await diner.payments.add("soup", { id: "soup", key: "table 7" });
  await nodes.sleep(5_000);
  const visit = await visitOf(nodes);
  const search = (filter: { key: string } | { hashOfName: string }) =>
    visit.ask(TOPIC.jobs, 0, { ...readOf("jobs", "payments"), ...encodeSearch({ ...filter, offset: 0, limit: 10 }) });
  const listTimers = (group: UniqueId) =>
    visit.listTimers({ group, isCurrent: true, prefix: "remind/", limit: 10 }, undefined);
  return {
    report: await visit.ask(TOPIC.report),
    timers: await listTimers(diner.orders.id),
    refusal: await listTimers(diner.jobs.id).catch(({ code }: VisitError) => code),
    byKey: await search({ key: "table 7" }),
    byName: await search({ hashOfName: idempotencyKeyOfName("jobs", "payments", "charge/pizza") }),
  };
}

/** A stalled queue, broken links, failovers, failed calls and a full disk. */
async function symptoms(nodes: Nodes) {
  const shop = await startShop(nodes);
  const { ada, bob, cyd } = shop;
  await dropLink(nodes, 4);
  await blockLeaders(nodes, [ada, bob, cyd], 4);
  bob.mails.work(() => new Promise<void>(() => {}));
  for (const id of ["stuck", "waiting"]) await ada.mails.add("hello", { id });
  await keepCalling(nodes, 190_000, () => ada.orders.query({ price: "throw" }), 5_000);
  await fillDisks(nodes, shop, "ada");
  return reportOf(nodes);
}

async function writerLock(nodes: Nodes) {
  const { ada, bob } = await startSales(nodes);
  await holdLock(nodes, bob);
  ada.query(INSERT).catch(() => undefined);
  await nodes.sleep(2_000);
  return reportOf(nodes);
}

async function replacedVoters(nodes: Nodes) {
  await startOrders(nodes);
  for (const name of ["bob", "cyd"]) await nodes.network(name).close();
  for (const name of ["bob", "cyd"]) await restartAsNew(nodes, name, { nodeName: name });
  await nodes.sleep(15_000);
  return reportOf(nodes);
}

export const SCENES = { cluster, office, house, diner, symptoms, writerLock, replacedVoters };
export type Documents = { readonly [Name in keyof typeof SCENES]: Awaited<ReturnType<(typeof SCENES)[Name]>> };
