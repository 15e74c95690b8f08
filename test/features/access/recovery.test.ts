// How soon admission reacts to a change of secrets, issuers or key servers.
import { equal, ok } from "node:assert/strict";
import { TicketObjection } from "../../../src/discovery/index.ts";
import type { PeerId, Ticket } from "../../../src/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { HOUR_MS, Issuer, knows, linksWith, meet } from "./kit.ts";

const OLD = "the old secret of this network";
const NEW = "the new secret of this network";

scenario("a node that drops a secret disconnects a peer that has proved only that one", async (nodes) => {
  const ada = await nodes.start("ada", { secret: [NEW, OLD] });
  const bob = await nodes.start("bob", { secret: OLD });
  await meet(nodes, [ada, bob]);
  await ada.update({ secret: NEW });
  await nodes.sleep(2_000);
  equal(linksWith(ada, bob), 0);
});

scenario("a ticket function that has failed is called again before the ticket expires", async (nodes) => {
  const issuer = new Issuer(nodes);
  let calls = 0;
  const tickets = (self: PeerId): Ticket => {
    if (++calls === 2) throw new TicketObjection("the issuer does not answer");
    return issuer.ticket(self, 90_000);
  };
  await nodes.start("ada", { tickets });
  await nodes.sleep(89_000);
  equal(calls, 3);
});

scenario("a clock that is set back does not delay the retry of a renewal", async (nodes) => {
  const issuer = new Issuer(nodes);
  const ada = await nodes.start("ada", { tickets: (self) => issuer.ticket(self, 20_000) });
  // By this clock, each new ticket has already expired.
  nodes.world.node("ada").jumpWallClock(HOUR_MS);
  await nodes.sleep(30_000);
  const problems = () => ada.status().problems.filter(({ code }) => code === "ticket");
  equal(problems().length, 1);
  nodes.world.node("ada").jumpWallClock(-HOUR_MS);
  // Once a ticket has expired, retries are 5 s apart, and the node checks for them once a second.
  await nodes.sleep(6_000);
  equal(problems().length, 0);
});

scenario("a newcomer is admitted within 5 s after the key server is back", async (nodes) => {
  const issuer = new Issuer(nodes);
  const ada = await nodes.start("ada", issuer.member());
  await nodes.sleep(1_000);
  issuer.isAway = true;
  issuer.key++;
  const bob = await nodes.start("bob", { tickets: (self) => issuer.ticket(self) });
  await nodes.sleep(3_000);
  ok(!knows(ada, bob));
  issuer.isAway = false;
  await nodes.sleep(5_000);
  ok(knows(ada, bob));
});
