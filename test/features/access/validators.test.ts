// Networks, group roles and streams read the answer of a validator in the same way.
import { deepEqual, equal, ok } from "node:assert/strict";
import { defineStream, type Network, type TicketValidator } from "../../../src/index.ts";
import { Counter, type Nodes, scenario } from "../../support/groups/nodes.ts";
import { HOUR_MS, Issuer, knows } from "./kit.ts";

const Words = defineStream<string>("words");

/** Each use makes `ada` require a ticket from `bob`, and returns a function that tells whether `bob` is admitted. */
type Use = (ada: Network, bob: Network, ticket: TicketValidator) => Promise<() => boolean>;
const USES: Readonly<Record<"network" | "group" | "stream", Use>> = {
  network: async (ada, bob, ticket) => {
    await ada.update({ require: { ticket } });
    return () => knows(ada, bob);
  },
  group: async (ada, bob, ticket) => {
    ada.groups.join("counter", { machine: Counter, expect: 1, require: { ticket } });
    const group = bob.groups.join("counter", { machine: Counter, leadership: "observer" });
    return () => group.leader !== undefined;
  },
  stream: async (ada, bob, ticket) => {
    const producer = ada.streams.produce(Words, { require: { ticket } });
    bob.streams.consume(Words);
    return () => producer.isOnline;
  },
};

/** The ticket of `bob` lasts for 10 s, and that of `ada` for an hour. */
async function startBoth(nodes: Nodes, issuer: Issuer): Promise<[Network, Network]> {
  const ada = await nodes.start("ada", { tickets: (self) => issuer.ticket(self) });
  const bob = await nodes.start("bob");
  await bob.update({ tickets: [issuer.ticket(bob.peerId, 10_000)] });
  await nodes.until(() => knows(ada, bob));
  await nodes.sleep(500);
  return [ada, bob];
}

for (const [name, use] of Object.entries(USES)) {
  scenario(
    `a ${name} accepts a date-like object from a validator, and the ticket expires at that time`,
    async (nodes) => {
      const issuer = new Issuer(nodes);
      const plain = issuer.validator();
      const validate: TicketValidator["validate"] = (ticket, peer) => {
        const endMs = Number(plain.validate(ticket, peer));
        return { getTime: () => endMs } as Date;
      };
      const isAdmitted = await use(...(await startBoth(nodes, issuer)), { ...plain, validate });
      await nodes.sleep(5_000);
      ok(isAdmitted());
      // Only streams have no grace period.
      await nodes.sleep(10_000);
      equal(isAdmitted(), name !== "stream");
      await nodes.sleep(35_000);
      ok(!isAdmitted());
    },
    [1],
  );
}

scenario(
  "a stream shows its validator the round-trip time, and calls neither `prepare` nor `describe`",
  async (nodes) => {
    const issuer = new Issuer(nodes);
    const [ada, bob] = await startBoth(nodes, issuer);
    const calls: string[] = [];
    const ticket: TicketValidator = {
      class: issuer.validator().class,
      prepare: async () => void calls.push("prepare"),
      describe: () => String(calls.push("describe")),
      validate: (_, { rttMs }) => {
        calls.push(`validate with a ${typeof rttMs}`);
        return new Date(nodes.world.env("sim").clock.wallMs() + HOUR_MS);
      },
    };
    bob.streams.produce(Words);
    ada.streams.consume(Words, { require: { ticket, maxRttMs: 1_000 } });
    await nodes.sleep(5_000);
    deepEqual(calls, ["validate with a number"]);
  },
  [1],
);
