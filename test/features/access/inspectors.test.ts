// Visitors of whole nodes that have `require`, or rotate their secret.
import { deepEqual, doesNotMatch, equal, match, ok, rejects } from "node:assert/strict";
import { defineMap } from "../../../src/collections/index.ts";
import type { TicketSource } from "../../../src/discovery/index.ts";
import { LIMITS, silentLogger } from "../../../src/env/index.ts";
import { hashBytes, Identity, idOfName, secretsOf, UniqueId } from "../../../src/identity/index.ts";
import type { Network, PeerId } from "../../../src/index.ts";
import { encodeQuestion, encodeShown, INSPECTION_FRAME } from "../../../src/inspection/frames.ts";
import {
  CollectionReader,
  clusterStatusOf,
  INSPECTION_PROTOCOL,
  InspectionClient,
  Surveyor,
  TOPIC,
} from "../../../src/inspection/index.ts";
import { WAITING_MAX } from "../../../src/inspection/server/inspector-gate.ts";
import { createEndpoint } from "../../../src/transport/index.ts";
import { CLOSE } from "../../../src/wire/index.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { HOUR_MS, Issuer, meet } from "./kit.ts";

const NETWORK = UniqueId.from("test");
const ADA = "10.0.0.1:7000";
const OLD = "the old secret of this network";
const NEW = "the new secret of this network";
const never = (): AbortSignal => new AbortController().signal;
const NOT_ADMITTED = { failure: "not-admitted" };

interface Guest {
  readonly tickets?: TicketSource;
  readonly tags?: readonly string[];
  readonly secret?: string | readonly string[];
  readonly host?: string;
}

/** Makes visitors, and closes them at the end of a scenario. */
class Guests {
  readonly #nodes: Nodes;
  readonly #open: { close(): Promise<void> }[] = [];

  constructor(nodes: Nodes) {
    this.#nodes = nodes;
  }

  async come({ tickets, tags, secret, host }: Guest = {}) {
    const parts = this.#parts(host);
    const visitor = new InspectionClient({ ...parts, secrets: secretsOf(secret) });
    this.#open.push(visitor);
    if (tickets !== undefined || tags !== undefined) await visitor.present(tickets ? [tickets] : [], tags);
    const { env, identity } = parts;
    const surveyor = new Surveyor({ env, inspector: visitor, addresses: [ADA], graceMs: 1_500, timeoutMs: 5_000 });
    const visit = () => visitor.visit(undefined, [ADA], never());
    const reader = new CollectionReader(env, surveyor, idOfName(NETWORK, "stock"), undefined);
    return {
      ...{ id: identity.peerId, surveyor, visit },
      ask: async (topic: number = TOPIC.report) => (await visit()).ask(topic),
      look: async () => clusterStatusOf(await surveyor.poll({ hasEvents: true })),
      read: (known?: number) => reader.read({ collection: "levels", key: undefined, isCurrent: true, known }, never()),
    };
  }

  /** Opens a link without the code of a visitor, and keeps the kinds of the frames that come. */
  async knock() {
    const parts = this.#parts();
    const selfId = parts.identity.peerId;
    const endpoint = createEndpoint({ ...parts, selfId, secrets: [], logger: silentLogger, onBug: () => {} });
    this.#open.push(endpoint);
    endpoint.handle(INSPECTION_PROTOCOL, {
      ...{ versionMin: 1, versionMax: 1, features: 0, frameBytesMax: LIMITS.inspectionFrameBytesMax },
      ...{ accept: () => ({ refuse: 1, reason: "" }), onLink: () => {} },
    });
    const link = await endpoint.dial({ id: undefined, addresses: [ADA] }, INSPECTION_PROTOCOL, { signal: never() });
    const kinds: number[] = [];
    link.start({ onFrame: (kind) => void kinds.push(kind), onClose: () => {} });
    return { id: selfId, link, kinds };
  }

  async close(): Promise<void> {
    for (const one of this.#open) await one.close();
  }

  #parts(host = `10.9.9.${this.#open.length + 1}`) {
    const env = this.#nodes.world.env("visitors");
    const address = `${host}:${this.#open.length + 1}`;
    const identity = Identity.fromSeed(hashBytes(address));
    return { env, identity, network: NETWORK, transport: this.#nodes.wire.transport({ env, identity, address }) };
  }
}

function check(title: string, play: (nodes: Nodes, guests: Guests, issuer: Issuer) => Promise<void>): void {
  const story = async (nodes: Nodes): Promise<void> => {
    const guests = new Guests(nodes);
    await play(nodes, guests, new Issuer(nodes));
    await guests.close();
  };
  scenario(title, story, [1]);
}

async function startAll(nodes: Nodes, options: () => object, names = ["ada", "bob", "cyd"]) {
  const all: Network[] = [];
  for (const nodeName of names) all.push(await nodes.start(nodeName, { ...options(), nodeName }));
  await meet(nodes, all);
  return all as [Network, Network, Network];
}

const metric = (network: Network, name: string): string | undefined =>
  new RegExp(`^mosaik_${name}\\{.*\\} (.*)$`, "m").exec(network.metrics())?.[1];

check("a ticket opens a node without a secret, and no topic is answered without one", async (nodes, guests, issuer) => {
  const [ada] = await startAll(nodes, () => issuer.member());
  for (const host of ["127.0.0.1", "10.8.8.8"]) {
    const stranger = await guests.come({ host });
    for (const topic of [1, 2, 3, 4, 5, 99]) await rejects(stranger.ask(topic), NOT_ADMITTED);
  }
  await rejects((await guests.come({ tickets: () => issuer.ticket(ada.peerId) })).ask(), NOT_ADMITTED);
  const { verdict, notes, admissions = [] } = await (await guests.come({ tickets: (id) => issuer.ticket(id) })).look();
  equal(verdict, "well");
  match(notes.join(), /^ada: an inspection client from 127.0.0.1.* is not admitted \(it has no ticket of/);
  deepEqual(
    admissions.map(({ name, by, admittedAt, objections }) => [name, by, admittedAt, objections]),
    ["ada", "bob", "cyd"].map((name) => [name, ["a test ticket"], 2, []]),
  );
  equal(admissions[0]?.untilMs, Math.round(Number(metric(ada, "ticket_end_timestamp_seconds")) * 1_000));
  equal(ada.status().peers, 2);
});

check("a secret is needed as well, and tags alone open nothing to other machines", async (nodes, guests, issuer) => {
  const ada = await nodes.start("ada", { tags: ["shop"], require: { tags: "shop" } });
  const tickets = (id: PeerId) => issuer.ticket(id);
  const far = await guests.come({ tags: ["shop"], tickets });
  await rejects(far.ask(), /only local clients may inspect this node/);
  await rejects((await guests.come({ host: "127.0.0.1" })).ask(), NOT_ADMITTED);
  await (await guests.come({ host: "127.0.0.1", tags: ["shop"] })).ask();
  await ada.update({ require: { tags: "shop", ticket: issuer.validator() } });
  const open = await far.visit();
  await open.ask(TOPIC.report);
  await ada.update({ require: { where: () => true } });
  await rejects(open.ask(TOPIC.report), NOT_ADMITTED);
  await ada.update({ secret: OLD, require: { ticket: issuer.validator() } });
  await rejects(far.ask(), { failure: "secret" });
  await rejects((await guests.come({ secret: OLD })).ask(), NOT_ADMITTED);
  await (await guests.come({ secret: OLD, tickets })).ask();
});

check("a first rule and a revocation cut a visitor", async (nodes, guests, issuer) => {
  const ada = await nodes.start("ada", { secret: OLD });
  const without = await (await guests.come({ secret: OLD })).visit();
  const guest = await guests.come({ secret: OLD, tickets: (id) => issuer.ticket(id) });
  const plain = await guest.look();
  deepEqual([plain.notes, "admissions" in plain, "rotation" in plain], [[], false, false]);
  await ada.update({ require: { ticket: issuer.validator() } });
  await rejects(without.ask(TOPIC.report), NOT_ADMITTED);
  const visit = await guest.visit();
  await visit.ask(TOPIC.report);
  issuer.revoked.add(guest.id);
  await ada.update({});
  await rejects(visit.ask(TOPIC.report), NOT_ADMITTED);
  await rejects(guest.ask(), NOT_ADMITTED);
});

check("a visitor outlives its tickets on one link, unless they are not renewed", async (nodes, guests, issuer) => {
  await nodes.start("ada", issuer.member());
  const renewed = await (await guests.come({ tickets: (id) => issuer.ticket(id, 20_000) })).visit();
  let only: ReturnType<Issuer["ticket"]> | undefined;
  const ending = await (await guests.come({ tickets: (id) => (only ??= issuer.ticket(id, 20_000)) })).visit();
  for (let looks = 0; looks < 40; looks++, await nodes.sleep(2_000)) {
    await renewed.ask(TOPIC.report);
    await ending.ask(TOPIC.report).catch(() => {});
  }
  await rejects(ending.ask(TOPIC.report), NOT_ADMITTED);
});

check("a visitor waits for a slow validator, and is told of one that cannot judge", async (nodes, guests, issuer) => {
  await nodes.start("ada", issuer.member());
  const tickets = (id: PeerId) => issuer.ticket(id);
  issuer.delayMs = 2 * LIMITS.evaluateMsMax;
  await (await guests.come({ tickets })).ask();
  Object.assign(issuer, { delayMs: undefined, key: 2, isAway: true });
  await rejects((await guests.come({ tickets })).ask(), /cannot validate tickets right now/);
});

check(
  "waiting unauthenticated peers learn nothing, are bounded, and evict no inspection client",
  async (nodes, guests, issuer) => {
    await nodes.start("ada", issuer.member());
    const tickets = (id: PeerId) => issuer.ticket(id);
    const seated = await (await guests.come({ tickets })).visit();
    await seated.ask(TOPIC.report);
    const strangers = [];
    for (let count = 0; count < WAITING_MAX + 3; count++) strangers.push(await guests.knock());
    await nodes.sleep(10);
    equal(strangers.filter(({ link }) => link.isOpen).length, WAITING_MAX);
    await (await guests.come({ tickets })).ask();
    await seated.ask(TOPIC.report);
    for (const { link, kinds } of strangers) deepEqual([(await link.closed).code, kinds], [CLOSE.undecided, []]);
  },
);

check(
  "questions behind bad tickets get no answer, and tickets cannot be shown in a row",
  async (nodes, guests, issuer) => {
    const ada = await nodes.start("ada", issuer.member());
    issuer.delayMs = 50;
    const question = encodeQuestion({ id: 1, topic: TOPIC.report, since: 0 });
    const shown = (id: PeerId): Uint8Array => encodeShown({ tickets: [issuer.ticket(id)], tags: [] });
    const [copied, damaged, twice] = [await guests.knock(), await guests.knock(), await guests.knock()];
    copied.link.send(INSPECTION_FRAME.tickets, shown(ada.peerId));
    damaged.link.send(INSPECTION_FRAME.tickets, shown(damaged.id).subarray(0, 40));
    for (const _ of [1, 2]) twice.link.send(INSPECTION_FRAME.tickets, shown(twice.id));
    for (const { link } of [copied, damaged, twice])
      for (const _ of [1, 2, 3]) link.send(INSPECTION_FRAME.ask, question);
    equal((await copied.link.closed).reason, "this peer is not admitted");
    for (const { link } of [damaged, twice]) equal((await link.closed).code, CLOSE.protocolViolation);
    deepEqual([...copied.kinds, ...damaged.kinds, ...twice.kinds], []);
  },
);

check("a group with `require` is hidden, and read only with a member's ticket", async (nodes, guests, issuer) => {
  const ada = await nodes.start("ada", { secret: OLD, tickets: (id) => issuer.ticket(id) });
  const stock = ada.collections.join("stock", { expect: 1, require: { ticket: issuer.validator() } });
  const levels = stock.collection(defineMap<string, number>("levels"));
  await levels.set("nails", 7);
  const stranger = await guests.come({ secret: OLD });
  await rejects(stranger.read(), { failure: "group-not-admitted" });
  for (const topic of [1, 2, 3, 4, 5]) doesNotMatch(JSON.stringify(await stranger.ask(topic)), /stock|levels/);
  const guest = await guests.come({ secret: OLD, tickets: (id) => issuer.ticket(id) });
  const { items, position } = await guest.read();
  equal(items[0]?.key, "nails");
  const waiting = rejects(guest.read(position), { failure: "group-not-admitted" });
  await nodes.sleep(1_000);
  issuer.revoked.add(guest.id);
  await ada.update({});
  await levels.set("nails", 8);
  await waiting;
});

check("the status and the metrics show revoked peers, and tickets that expire", async (nodes, guests, issuer) => {
  const [ada, bob, cyd] = await startAll(nodes, () => issuer.member());
  const guest = await guests.come({ tickets: (id) => issuer.ticket(id) });
  issuer.revoked.add(cyd.peerId);
  await Promise.all([ada.update({}), bob.update({})]);
  const [first] = (await guest.look()).admissions ?? [];
  const objection = { isUndecided: false, reason: "its ticket is revoked", nodes: ["ada", "bob"] };
  deepEqual([first?.name, first?.objections, metric(ada, "peers_not_admitted")], ["cyd", [objection], "1"]);
  await ada.update({ tickets: issuer.ticket(ada.peerId, 20_000) });
  equal(metric(ada, "ticket_overdue"), "0");
  await nodes.sleep(17_000);
  const { verdict, problems, events } = await guest.look();
  deepEqual([verdict, problems.map(({ code }) => code), metric(ada, "ticket_overdue")], ["degraded", ["ticket"], "1"]);
  ok(events.some(({ message }) => message === "ada: a ticket of this node could not be renewed"));
  await ada.update({ tickets: issuer.ticket(ada.peerId, HOUR_MS) });
  equal((await guest.look()).verdict, "well");
});

check("the last step of a rotation is safe once all prefer the new secret", async (nodes, guests) => {
  const all = await startAll(nodes, () => ({ secret: OLD }));
  const [ada, bob, cyd] = all;
  const [old, fresh] = [await guests.come({ secret: OLD }), await guests.come({ secret: NEW })];
  const step = async (some: readonly Network[], secret: readonly string[]) => {
    for (const network of some) await network.update({ secret });
    await nodes.sleep(100);
    return (await old.look()).rotation;
  };
  deepEqual((await step([ada, bob], [OLD, NEW]))?.waitsFor, ["ada", "bob", "cyd"]);
  const half = await step([ada], [NEW, OLD]);
  match(half?.message ?? "", /not safe yet: cyd has not proved the new secret; bob does not prefer the new secret$/);
  equal(metric(ada, "peers_without_first_secret"), "1");
  deepEqual((await step([cyd], [OLD, NEW]))?.waitsFor, ["bob", "cyd"]);
  deepEqual((await fresh.look()).rotation?.waitsFor, ["bob", "cyd"]);
  equal((await step([bob, cyd], [NEW, OLD]))?.isSafe, true);
  const { verdict, notes, rotation } = await fresh.look();
  deepEqual([verdict, notes[0], rotation?.isSafe], ["well", rotation?.message, true]);
  // The visitor with the old secret still has its links.
  deepEqual([metric(ada, "peers_without_first_secret"), ada.inspect().secrets.peersWithoutFirst], ["0", []]);
  nodes.cut(["cyd"], ["ada", "bob"]);
  await cyd.update({ secret: NEW });
  await nodes.sleep(1_000);
  deepEqual((await old.look()).rotation?.waitsFor, ["cyd"]);
  nodes.heal();
  for (const network of all) await network.update({ secret: NEW });
  equal((await fresh.look()).rotation, undefined);
});

check("nodes that were started with both secrets cannot tell which one is new", async (nodes, guests) => {
  const [, bob] = await startAll(nodes, () => ({ secret: [NEW, OLD] }), ["ada", "bob"]);
  const [old, fresh] = [await guests.come({ secret: OLD }), await guests.come({ secret: NEW })];
  match((await fresh.look()).rotation?.message ?? "", /safe if this command has the new secret: every node prefers/);
  match((await old.look()).rotation?.message ?? "", /safe if this command has the old secret: no node prefers/);
  equal((await old.look()).rotation?.isSafe, null);
  await bob.update({ secret: [OLD, NEW] });
  match((await fresh.look()).rotation?.message ?? "", /not safe yet: bob does not prefer this command's secret$/);
});

check(
  "a command with both secrets reaches all nodes, and names those that lack its first one",
  async (nodes, guests) => {
    const [, bob] = await startAll(nodes, () => ({ secret: [OLD, NEW] }), ["ada", "bob"]);
    await bob.update({ secret: OLD });
    const both = await guests.come({ secret: [NEW, OLD] });
    match(
      (await both.look()).rotation?.message ?? "",
      /not safe yet: bob does not accept this command's first secret$/,
    );
    await bob.update({ secret: [OLD, NEW] });
    match((await both.look()).rotation?.message ?? "", /safe if this command's first secret is the new one/);
    await bob.update({ secret: NEW });
    deepEqual((await both.look()).rotation?.waitsFor, []);
  },
);
