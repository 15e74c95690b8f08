// A verdict is about what was judged, and a peer gains nothing by showing less, more, or something else.
import { deepEqual, equal, ok } from "node:assert/strict";
import {
  type Network,
  type Peer,
  type PeerId,
  type Ticket,
  type TicketValidator,
  UniqueId,
} from "../../../src/index.ts";
import { type NodeOptions, scenario } from "../../support/groups/nodes.ts";
import { countersOf, Issuer, knows, meet, ticking } from "./kit.ts";

/** Wraps a validator. `instead` answers for it, unless it returns undefined. */
function unless(
  validator: TicketValidator,
  instead: (ticket: Ticket, peer: Peer) => Promise<never> | undefined,
): TicketValidator {
  return { ...validator, validate: (ticket, peer) => instead(ticket, peer) ?? validator.validate(ticket, peer) };
}
const no = (): Promise<never> => Promise.reject(new Error("no"));

scenario(
  "a peer whose bare tickets are valid gets no news, and is not listed, if its entry is refused",
  async (nodes) => {
    const issuer = new Issuer(nodes);
    const member = (): NodeOptions => ({
      ...issuer.member(),
      require: { ticket: unless(issuer.validator(), (_, { tags }) => (tags.has("admin") ? no() : undefined)) },
    });
    const all = [
      await nodes.start("ada", member()),
      await nodes.start("bob", member()),
      await nodes.start("eve", member()),
    ];
    const [ada, bob, eve] = all as [Network, Network, Network];
    await meet(nodes, all);
    eve.discovery.advertise({ addTags: "admin" });
    const fay = await nodes.start("fay", { ...member(), tags: "admin" });
    await nodes.sleep(1_000);
    const before = countersOf(eve).framesReceived;
    for (let seconds = 0; seconds < 60; seconds++) {
      await nodes.sleep(1_000);
      await meet(nodes, [ada, bob], 1);
    }
    deepEqual([countersOf(eve).framesReceived, countersOf(fay).framesReceived], [before, 0]);
  },
);

scenario("without a secret, members get in whose validator reads their attributes", async (nodes) => {
  const issuer = new Issuer(nodes);
  const member = (): NodeOptions => ({
    ...issuer.member(),
    attributes: { zone: "eu" },
    require: {
      ticket: unless(issuer.validator(), (_, { attributes }) => (attributes["zone"] === "eu" ? undefined : no())),
    },
  });
  await meet(nodes, [await nodes.start("ada", member()), await nodes.start("bob", member())]);
});

scenario(
  "without a secret, a member gets in at a node that requires a tag which its own rule does not yet",
  async (nodes) => {
    const issuer = new Issuer(nodes);
    const ada = await nodes.start("ada", { ...issuer.member(), require: { ticket: issuer.validator(), tags: "shop" } });
    await meet(nodes, [ada, await nodes.start("bob", { ...issuer.member(), tags: "shop" })]);
  },
);

scenario("a ticket that cannot be validated neither keeps a member out nor a revoked peer in", async (nodes) => {
  const issuer = new Issuer(nodes);
  const junk = { ...issuer.ticket("" as never), data: Uint8Array.of(0) };
  const ticket = unless(issuer.validator(), ({ data }) => (data.length === 1 ? new Promise(() => {}) : undefined));
  const ada = await nodes.start("ada", { ...issuer.member(), require: { ticket } });
  const bob = await nodes.start("bob", { tickets: [junk, (self) => issuer.ticket(self)] });
  await meet(nodes, [ada, bob]);
  await bob.update({ tickets: junk });
  await nodes.sleep(1_000);
  issuer.revoked.add(bob.peerId);
  await nodes.within(1_000, ada.update({}));
  ok(!knows(ada, bob));
});

scenario(
  "updates that come faster than a validator answers stop neither a revocation nor an admission",
  async (nodes) => {
    const issuer = new Issuer(nodes);
    const [ada, bob, dan] = [
      await nodes.start("ada", issuer.member()),
      await nodes.start("bob", issuer.member()),
      await nodes.start("dan", issuer.member()),
    ];
    const ofStream = new Issuer(nodes);
    const stream = await ticking(nodes, ada, dan, { require: { ticket: ofStream.validator() } });
    issuer.delayMs = ofStream.delayMs = 600;
    issuer.revoked.add(bob.peerId);
    ofStream.revoked.add(dan.peerId);
    const cyd = await nodes.start("cyd", { tickets: (self) => issuer.ticket(self), bootstrap: "10.0.0.1:7000" });
    for (let i = 0; i < 10; i++) await ada.update({});
    deepEqual([knows(ada, bob), knows(ada, cyd)], [false, true]);
    ok((await stream.lost()) > 30);
  },
);

scenario(
  "unauthenticated peers that have left do not slow down an update",
  async (nodes) => {
    const issuer = new Issuer(nodes);
    const ada = await nodes.start("ada", issuer.member());
    for (const name of ["eve", "fay", "gus"]) {
      const stranger = await nodes.start(name, { tickets: issuer.ticket(ada.peerId), bootstrap: "10.0.0.1:7000" });
      await nodes.sleep(100);
      await stranger.close();
    }
    await nodes.sleep(1_000);
    const { evaluated } = issuer;
    ok(evaluated >= 3);
    await ada.update({});
    equal(issuer.evaluated, evaluated);
  },
  [1],
);

scenario("a rule that requires a second ticket disconnects no peer while its validator is slow", async (nodes) => {
  const [first, second] = [new Issuer(nodes), new Issuer(nodes)];
  const other = UniqueId.from("second ticket");
  const tickets = [(self: PeerId) => first.ticket(self), (self: PeerId) => ({ ...second.ticket(self), class: other })];
  const all = [
    await nodes.start("ada", { ...first.member(), tickets }),
    await nodes.start("bob", { ...first.member(), tickets }),
  ];
  await meet(nodes, all);
  second.delayMs = 1_500;
  await all[0]?.update({ require: { ticket: [first.validator(), { ...second.validator(), class: other }] } });
  await nodes.sleep(3_000);
  deepEqual(
    all.map((network) => countersOf(network).linksDown),
    [0, 0],
  );
});

scenario("without a secret, a member gets in at a node that is admitted only with its attributes", async (nodes) => {
  const issuer = new Issuer(nodes);
  let special: PeerId | undefined;
  const member = (): NodeOptions => ({
    ...issuer.member(),
    require: {
      ticket: unless(issuer.validator(), (_, { id, attributes }) =>
        id === special && !attributes["role"] ? no() : undefined,
      ),
    },
  });
  const ada = await nodes.start("ada", { ...member(), attributes: { role: "gateway" } });
  special = ada.peerId;
  await meet(nodes, [ada, await nodes.start("bob", member())]);
});
