// `network.update`: secrets, rules, tickets and addresses. Numbers are those of the faults in the design of access.
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { TicketObjection } from "../../../src/discovery/index.ts";
import { defineStream, type Network, type Ticket, type TicketValidator, UniqueId } from "../../../src/index.ts";
import { Counter, type Nodes, scenario } from "../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../support/groups/problem-kit.ts";
import { countersOf, Issuer, knows, linksWith, meet, ticking } from "./kit.ts";

const OLD = "the old secret of this network";
const NEW = "the new secret of this network";
const withoutFirst = (network: Network): readonly string[] => network.inspect().secrets.peersWithoutFirst;

scenario(
  "a secret is rotated in three steps and in any order, and no link closes",
  async (nodes) => {
    const names = ["ada", "bob", "cyd", "dan"];
    const groups = await nodes.join(names, { expect: 4 }, { secret: OLD });
    const all = names.map((name) => nodes.network(name));
    const stream = await ticking(nodes, nodes.network("ada"), nodes.network("dan"));
    await nodes.sleep(5_000);
    const links = all.map((network) => network.inspect().links.length);
    for (const secret of [[OLD, NEW], [NEW, OLD], NEW]) {
      for (const left = [...all]; left.length > 0; await nodes.sleep(nodes.world.random.below(2_000))) {
        await left.splice(nodes.world.random.below(left.length), 1)[0]?.update({ secret });
        await groups[0]?.execute({ add: 1 });
      }
    }
    await nodes.sleep(40_000);
    equal(await stream.lost(), 0);
    deepEqual(
      all.map((network) => [network.inspect().links.length, countersOf(network).linksDown]),
      links.map((count) => [count, 0]),
    );
    await meet(nodes, [...all, await nodes.start("eve", { secret: NEW })]);
  },
  [1, 2, 3],
);

scenario(
  "a node with the old secret alone joins a rotation that is half done, and is cut and refused after the last step",
  async (nodes) => {
    const all = [await nodes.start("ada", { secret: [NEW, OLD] }), await nodes.start("bob", { secret: [NEW, OLD] })];
    const [ada, bob] = all as [Network, Network];
    await meet(nodes, all);
    deepEqual(withoutFirst(ada), []);
    const old = await nodes.start("old", { secret: OLD });
    await meet(nodes, [...all, old]);
    // A newer node dials it, too.
    const stream = await ticking(nodes, old, bob);
    equal(await stream.lost(), 0);
    deepEqual(withoutFirst(ada), [old.peerId], "the last step is not safe");
    for (const network of all) await network.update({ secret: NEW });
    await nodes.within(
      2_000,
      nodes.until(() => all.every((network) => linksWith(network, old) === 0)),
    );
    // Either side may have dialed last.
    await expectProblem(
      nodes,
      "old",
      "refused",
      /(rejected this node|was rejected) because its `secret` differs: use the same value on both nodes/,
    );
    await meet(nodes, all, 20_000);
    await old.update({ secret: NEW });
    await meet(nodes, [...all, old], 3_000);
    await expectResolved(nodes, "old", "refused");
  },
);

scenario("a node that takes the last step too early is back once the others have the new secret", async (nodes) => {
  const all = [await nodes.start("ada", { secret: OLD }), await nodes.start("bob", { secret: OLD })];
  await meet(nodes, all);
  await all[0]?.update({ secret: NEW });
  await nodes.within(
    20_000,
    nodes.until(() => all.every((network) => network.status().peers === 0)),
  );
  await all[1]?.update({ secret: [OLD, NEW] });
  await meet(nodes, all, 3_000);
});

for (const [title, delayMs] of [
  ["answers at once", undefined],
  ["is slow", 200],
] as const) {
  scenario(
    `a revoked consumer is cut within a second and cannot return with its ticket, by a validator that ${title}`,
    async (nodes) => {
      const issuer = new Issuer(nodes);
      issuer.delayMs = delayMs;
      const [ada, bob] = [await nodes.start("ada", issuer.member()), await nodes.start("bob", issuer.member())];
      const stream = await ticking(nodes, ada, bob);
      for (const network of [ada, bob]) network.groups.join("counter", { machine: Counter, expect: 2 });
      await nodes.sleep(3_000);
      issuer.revoked.add(bob.peerId);
      await nodes.within(1_000, ada.update({}));
      ok(!knows(ada, bob));
      await nodes.sleep(10);
      const { length } = stream.received;
      const { framesReceived } = countersOf(bob);
      await nodes.sleep(60_000);
      deepEqual([stream.received.length, countersOf(bob).framesReceived], [length, framesReceived]);
      issuer.revoked.clear();
      await ada.update({});
      await meet(nodes, [ada, bob]);
      await nodes.within(
        15_000,
        nodes.until(() => stream.received.length > length),
      );
      await stream.lost();
    },
  );
}

scenario("the rules of streams are asked again too, at both ends", async (nodes) => {
  const issuer = new Issuer(nodes);
  const [ada, bob] = [
    await nodes.start("ada", issuer.member()),
    await nodes.start("bob", { tickets: (self) => issuer.ticket(self) }),
  ];
  await ada.update({ require: {} });
  const banned = new Set<string>();
  const rules = [{ ticket: issuer.validator() }, { where: ({ id }: { id: string }) => !banned.has(id) }];
  const ends = rules.flatMap((require, at) => {
    const [Out, In] = [defineStream(`out ${at}`), defineStream(`in ${at}`)];
    bob.streams.consume(Out);
    bob.streams.produce(In);
    const [producer, consumer] = [ada.streams.produce(Out, { require }), ada.streams.consume(In, { require })];
    return [() => producer.consumers.length, () => consumer.producers.length];
  });
  await nodes.within(
    5_000,
    nodes.until(() => ends.every((count) => count() === 1)),
  );
  issuer.revoked.add(bob.peerId);
  banned.add(bob.peerId);
  await ada.update({});
  await nodes.within(
    1_000,
    nodes.until(() => ends.every((count) => count() === 0)),
  );
  ok(knows(ada, bob));
});

scenario(
  "a consumer waits for the key server of a stream's validator, and is in soon after its return",
  async (nodes) => {
    const issuer = new Issuer(nodes);
    issuer.isAway = true;
    const [ada, bob] = [await nodes.start("ada"), await nodes.start("bob", { tickets: (self) => issuer.ticket(self) })];
    const Ticks = defineStream("ticks");
    const producer = ada.streams.produce(Ticks, { require: { ticket: issuer.validator() } });
    bob.streams.consume(Ticks);
    await nodes.sleep(120_000);
    equal(producer.isOnline, false);
    issuer.isAway = false;
    await nodes.within(5_000, producer.when.online());
  },
);

scenario(
  "a network gets `require` one node at a time: members keep their links, and a node without a ticket is cut",
  async (nodes) => {
    const issuer = new Issuer(nodes);
    issuer.delayMs = 100;
    const all = [await nodes.start("ada"), await nodes.start("bob"), await nodes.start("cyd")];
    const eve = await nodes.start("eve");
    await meet(nodes, [...all, eve]);
    const stream = await ticking(nodes, all[0] as Network, all[2] as Network);
    for (const network of all) await network.update({ tickets: (self) => issuer.ticket(self) });
    await nodes.sleep(100);
    for (const network of all) await network.update({ require: { ticket: issuer.validator() } });
    await meet(nodes, all, 1);
    equal(await stream.lost(), 0);
    for (const network of all) await network.update({ require: {} });
    await meet(nodes, [...all, eve]);
  },
);

scenario("addresses change: a node learns those of the others, and advertises its own", async (nodes) => {
  const ada = await nodes.start("ada");
  const bob = await nodes.start("bob", { bootstrap: "10.0.7.7:7000" });
  await expectProblem(nodes, "bob", "no-bootstrap", /10\.0\.7\.7/);
  await bob.update({ bootstrap: "10.0.0.1:7000", advertise: ["10.0.0.2:7000", "10.0.8.8:7000"] });
  await meet(nodes, [ada, bob], 100);
  deepEqual(ada.discovery.get(bob.peerId)?.addresses, ["10.0.0.2:7000", "10.0.8.8:7000"]);
  await nodes.sleep(20_000);
  deepEqual(bob.status().problems, []);
});

scenario(
  "an update that fails changes nothing, updates keep their order, and a revocation waits for none",
  async (nodes) => {
    const issuer = new Issuer(nodes);
    const [ada, bob] = [
      await nodes.start("ada", { secret: OLD, ...issuer.member() }),
      await nodes.start("bob", { secret: OLD, ...issuer.member() }),
    ];
    await meet(nodes, [ada, bob]);
    await rejects(ada.update({ secret: NEW, tickets: () => Promise.reject(new Error("no")) }), { code: "bad-option" });
    await rejects(ada.update({ secret: "short" }), { code: "bad-option" });
    await rejects(ada.update({ listen: "10.0.0.1:1" } as never), { message: /changing it requires a restart/ });
    await rejects(ada.update(undefined as never), { code: "bad-option" });
    const large = (fill: number): Ticket => ({ ...issuer.ticket(ada.peerId), data: new Uint8Array(8_192).fill(fill) });
    await rejects(ada.update({ secret: NEW, tickets: [large(1), large(2)] }), { code: "too-large" });
    await nodes.sleep(3_000);
    equal(countersOf(ada).linksDown, 0);

    const slow = ada.update({
      secret: [OLD, NEW, `${NEW}!`],
      tickets: (self) => nodes.sleep(5_000).then(() => issuer.ticket(self)),
    });
    const later = ada.update({ secret: [OLD, NEW] });
    issuer.revoked.add(bob.peerId);
    await nodes.within(1, ada.update({}));
    ok(!knows(ada, bob));
    await Promise.all([slow, later]);
    equal(ada.inspect().secrets.count, 2);
    await ada.close();
    await rejects(ada.update({}), { code: "closed" });
  },
  [1],
);

scenario("a new rule disconnects a revoked peer whose ticket cannot be validated", async (nodes) => {
  const issuer = new Issuer(nodes);
  const require = { ticket: issuer.validator() };
  const [ada, bob] = [
    await nodes.start("ada", { ...issuer.member(), require }),
    await nodes.start("bob", issuer.member()),
  ];
  await meet(nodes, [ada, bob]);
  issuer.isAway = true;
  issuer.key = 2;
  await bob.update({ tickets: (self) => issuer.ticket(self) });
  await nodes.sleep(2_000);
  issuer.revoked.add(bob.peerId);
  await ada.update({ require: { ...require } });
  await nodes.sleep(1_000);
  equal(knows(ada, bob), false);
});

scenario("a peer that has left does not return by the admission of a former rule", async (nodes) => {
  const [issuer, other] = [new Issuer(nodes), new Issuer(nodes)];
  const secret = "a secret of this network";
  const ada = await nodes.start("ada", { ...issuer.member(), secret });
  const options = { tickets: issuer.member().tickets, identitySeed: new Uint8Array(32).fill(5), secret };
  const bob = await nodes.start("bob", options);
  await meet(nodes, [ada, bob]);
  await bob.close();
  await nodes.sleep(5_000);
  other.isAway = true;
  await ada.update({ require: { ticket: other.validator() } });
  const again = await nodes.start("bob", options);
  await nodes.sleep(10_000);
  equal(knows(ada, again), false);
});

scenario("a change of the issuer cuts no peer that shows both tickets, while the new keys are away", async (nodes) => {
  const ticketClass = UniqueId.from("one class, as all tokens have");
  const tickets = [1, 2].map((issuer) => ({ class: ticketClass, data: Uint8Array.of(issuer) }));
  const validatorOf = (issuer: number, isAway: boolean): TicketValidator => ({
    class: ticketClass,
    validate({ data }) {
      if (data[0] !== issuer) throw new TicketObjection("its token is of another issuer");
      if (isAway) throw new TicketObjection("the key server does not answer", { isUndecided: true });
      return undefined;
    },
  });
  const secret = "a secret of this network";
  const ada = await nodes.start("ada", { secret, tickets, require: { ticket: validatorOf(1, false) } });
  await meet(nodes, [ada, await nodes.start("bob", { secret, tickets })]);
  const { linksDown } = countersOf(ada);
  await ada.update({ require: { ticket: validatorOf(2, true) } });
  await nodes.sleep(10_000);
  deepEqual([ada.status().peers, countersOf(ada).linksDown], [1, linksDown]);
});

/** `ada` has admitted `bob`, who now shows a ticket of a key that no validator can fetch. */
async function showUnjudgeableTicket(nodes: Nodes) {
  const issuer = new Issuer(nodes);
  const [validator, another] = [issuer.validator(), issuer.validator()];
  const ada = await nodes.start("ada", { ...issuer.member(), require: { ticket: validator } });
  const bob = await nodes.start("bob", issuer.member());
  await meet(nodes, [ada, bob]);
  await another.prepare?.();
  issuer.isAway = true;
  issuer.key = 2;
  await bob.update({ tickets: (self) => issuer.ticket(self) });
  await nodes.sleep(2_000);
  return { issuer, validator, another, ada, bob };
}

scenario(
  "a revoked peer whose ticket cannot be validated is disconnected when the validator is replaced",
  async (nodes) => {
    const { issuer, another, ada, bob } = await showUnjudgeableTicket(nodes);
    issuer.revoked.add(bob.peerId);
    await ada.update({ require: { ticket: another } });
    await nodes.sleep(1_000);
    equal(knows(ada, bob), false);
  },
);

scenario(
  "a revoked peer whose ticket cannot be validated is disconnected after a validator is added",
  async (nodes) => {
    const { issuer, validator, another, ada, bob } = await showUnjudgeableTicket(nodes);
    await ada.update({ require: { ticket: [validator, another] } });
    await nodes.sleep(10_000);
    equal(knows(ada, bob), true);
    issuer.revoked.add(bob.peerId);
    await ada.update({});
    await nodes.sleep(1_000);
    equal(knows(ada, bob), false);
  },
);

scenario("a validator of a class that the rule no longer needs cuts no peer", async (nodes) => {
  const issuer = new Issuer(nodes);
  const kept = issuer.validator();
  const badge = { class: UniqueId.from("badge"), data: Uint8Array.of(1) };
  let isShut = false;
  const removed: TicketValidator = {
    class: badge.class,
    validate() {
      if (isShut) throw new Error("its database is closed");
      return undefined;
    },
  };
  const ada = await nodes.start("ada", { require: { ticket: [kept, removed] } });
  const bob = await nodes.start("bob", { tickets: [(self) => issuer.ticket(self), badge] });
  await meet(nodes, [ada, bob]);
  issuer.isAway = true;
  issuer.key = 2;
  await bob.update({ tickets: [(self) => issuer.ticket(self), badge] });
  await nodes.sleep(2_000);
  isShut = true;
  await ada.update({ require: { ticket: kept } });
  await nodes.sleep(5_000);
  equal(knows(ada, bob), true);
});
