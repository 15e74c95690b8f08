// Faults that the random runs of access have found.
import { ok } from "node:assert/strict";
import { defineStream, type Network } from "../../../src/index.ts";
import { Counter, scenario } from "../../support/groups/nodes.ts";
import { countersOf, Issuer, meet } from "./kit.ts";

scenario(
  "a revoked observer dials each member about once a second, and is back soon after its reinstatement",
  async (nodes) => {
    const issuer = new Issuer(nodes);
    const [ada, bob] = [await nodes.start("ada", issuer.member()), await nodes.start("bob", issuer.member())];
    const Ticks = defineStream("ticks");
    ada.streams.produce(Ticks);
    ada.groups.join("counter", { machine: Counter, expect: 1 });
    const consumer = bob.streams.consume(Ticks);
    const observer = bob.groups.join("counter", { machine: Counter, leadership: "observer" });
    await nodes.within(10_000, observer.when.online());
    issuer.revoked.add(bob.peerId);
    await ada.update({});
    const [dialsBefore, refusedBefore] = [countersOf(bob).dials, refusedBy(ada)];
    await nodes.sleep(30_000);
    const dials = countersOf(bob).dials - dialsBefore + refusedBy(ada) - refusedBefore;
    ok(dials <= 45, `${dials} dials`);
    issuer.revoked.clear();
    await ada.update({});
    await meet(nodes, [ada, bob]);
    await nodes.within(10_000, Promise.all([observer.execute({ add: 1 }), consumer.when.online()]));
  },
);

scenario("an observer does not storm a member that refuses its hello, for lack of keys", async (nodes) => {
  const issuer = new Issuer(nodes);
  const [ada, bob] = [await nodes.start("ada", issuer.member()), await nodes.start("bob", issuer.member())];
  ada.groups.join("counter", { machine: Counter, expect: 1 });
  await nodes.within(10_000, bob.groups.join("counter", { machine: Counter, leadership: "observer" }).when.online());
  issuer.revoked.add(bob.peerId);
  await ada.update({});
  issuer.isAway = true;
  await ada.update({ require: { ticket: issuer.validator() } });
  await nodes.sleep(30_000);
  ok(refusedBy(ada) <= 120, `${refusedBy(ada)} dials`);
});

scenario(
  "an observer backs off from a member that has not judged it, though no introduction is refused",
  async (nodes) => {
    const issuer = new Issuer(nodes);
    const ada = await nodes.start("ada");
    const bob = await nodes.start("bob", { tickets: (self) => issuer.ticket(self) });
    issuer.isAway = true;
    ada.groups.join("counter", { machine: Counter, expect: 1, require: { ticket: issuer.validator() } });
    bob.groups.join("counter", { machine: Counter, leadership: "observer" });
    await nodes.sleep(10_000);
    ok(refusedBy(ada) > 0 && refusedBy(ada) <= 30, `${refusedBy(ada)} dials`);
  },
);

scenario("the groups of a node with a forgotten secret share one pause after a refusal", async (nodes) => {
  const [old, next] = ["the old secret of this network", "the new secret of this network"];
  const [ada, bob] = [await nodes.start("ada", { secret: old }), await nodes.start("bob", { secret: old })];
  const names = Array.from({ length: 8 }, (_, at) => `counter ${at}`);
  for (const name of names) ada.groups.join(name, { machine: Counter, expect: 1 });
  const observers = names.map((name) => bob.groups.join(name, { machine: Counter, leadership: "observer" }));
  const allOnline = () => Promise.all(observers.map((observer) => observer.execute({ add: 1 })));
  await nodes.within(10_000, allOnline());
  await ada.update({ secret: next });
  await nodes.sleep(10_000);
  // The bootstrap address has no id, so it has a separate back-off. Seeds give 55 to 83 dials, and about 230 without the shared pause.
  ok(refusedBy(ada) > 0 && refusedBy(ada) <= 120, `${refusedBy(ada)} dials`);
  await bob.update({ secret: next });
  await nodes.within(10_000, allOnline());
});

/** The hellos that a node has refused. */
function refusedBy(network: Network): number {
  const counts = network.metrics().matchAll(/^mosaik_\w*refused\w*\{.*\} (\d+)$/gm);
  return [...counts].reduce((sum, [, count]) => sum + Number(count), 0);
}

scenario(
  "a node that renews its expired ticket while dialing does not reveal its entry to an outsider",
  async (nodes) => {
    const issuer = new Issuer(nodes);
    issuer.delayMs = 100;
    const eve = await nodes.start("eve", { require: { where: () => true } });
    const ada = await nodes.start("ada", { ...issuer.member(-1), attributes: { url: "inside" } });
    await nodes.sleep(50);
    await ada.update({ tickets: (self) => issuer.ticket(self) });
    await nodes.sleep(3_000);
    ok(countersOf(eve).framesReceived === 0 && eve.status().peers === 0);
  },
);
