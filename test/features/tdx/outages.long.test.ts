// Admitted guests across ticket renewals, a slow verifier, an outage of the collateral server, and a flood of bad tickets.
import { deepEqual, equal, ok } from "node:assert/strict";
import { defineService, type Network, type TicketValidator } from "../../../src/index.ts";
import { Counter, type Nodes } from "../../support/groups/nodes.ts";
import { knows, ticking } from "../access/kit.ts";
import { type Guests, guestScenario, newPlatform } from "./guests.ts";

const Ping = defineService<null, string>("ping");
const LIFE_MS = 120_000;

/** Connects a guest to a node outside in four ways, each with the validator, and records which of them disconnects when. */
async function connect(nodes: Nodes, guests: Guests, ticket: TicketValidator) {
  const require = { ticket };
  const outside = await nodes.start("outside");
  const guest = await nodes.start("guest", { tickets: guests.tickets({}, LIFE_MS) });
  const gate = await nodes.start("gate", { require, bootstrap: guest.status().addresses });
  const flow = await ticking(nodes, outside, guest, { require });
  guest.services.serve(Ping, () => "pong");
  const client = outside.services.connect(Ping, { require });
  const group = guest.groups.join("vault", { machine: Counter, expect: 1, require });
  await Promise.all([client.when.online(), group.when.online(), nodes.until(() => knows(gate, guest))]);
  const lost: string[] = [];
  const watch = (name: string, end: Promise<unknown>): void =>
    void end.then(
      () => lost.push(name),
      () => {},
    );
  watch("service", client.when.offline());
  watch("group", group.when.offline());
  let isOver = false;
  nodes.onClose(async () => void (isOver = true));
  watch(
    "network",
    nodes.until(() => isOver || !knows(gate, guest)),
  );
  return { flow, lost };
}

guestScenario(
  "a guest stays connected across renewals, with a slow verifier and no collateral server",
  async (nodes, guests) => {
    let isDown = false;
    // Valid for less than twice the test's duration, so a renewal of the collateral is due, and fails.
    const short = guests.platform.issueCollateral({ untilMs: guests.platform.nowMs + 300_000 });
    let failures = 0;
    const collateral = async () => (isDown ? Promise.reject(new Error(`failure ${++failures}`)) : short);
    const { flow, lost } = await connect(nodes, guests, guests.validator({ collateral }));
    isDown = true;
    // Longer than a stream waits for a validator.
    guests.jobMs = 15_000;
    await nodes.sleep(2 * LIFE_MS);
    deepEqual([await flow.lost(), lost], [0, []]);
    ok(guests.jobs >= 4 && failures > 0, `${guests.jobs} jobs, ${failures} failures`);
  },
);

guestScenario(
  "when the collateral expires, admitted guests stay, new ones wait, and the log says so",
  async (nodes, guests) => {
    let current = guests.platform.issueCollateral({ untilMs: guests.platform.nowMs + 20_000 });
    const { flow, lost } = await connect(nodes, guests, guests.validator({ collateral: async () => current }));
    await nodes.sleep(25_000);
    const gate = nodes.network("gate");
    const late = await guests.start("late", {}, { bootstrap: gate.status().addresses });
    await nodes.sleep(1.5 * LIFE_MS);
    deepEqual([await flow.lost(), lost, knows(gate, late)], [0, [], false]);
    equal(nodes.log.filter(({ fields }) => /revocations go unnoticed/.test(`${fields["reason"]}`)).length, 1);
    current = guests.platform.issueCollateral();
    await nodes.within(
      25_000,
      nodes.until(() => knows(gate, late)),
    );
  },
);

guestScenario("a flood of forged tickets reaches no verifier, and the leader stays", async (nodes, guests) => {
  const require = { ticket: guests.validator() };
  const members: Network[] = [];
  for (const name of ["ada", "bob"]) members.push(await guests.start(name, {}, { require }));
  const groups = members.map((network) => network.groups.join("vault", { machine: Counter, expect: 2 }));
  await Promise.all(groups.map((group) => group.when.online()));
  const leadership = () => groups.map((group) => [group.leader, group.term]);
  const [before, { jobs }] = [leadership(), guests];
  // These pass the cheap checks: they have the right image, and are bound to the peer that presents them.
  const { processor } = await newPlatform(nodes);
  const bootstrap = members.flatMap((network) => network.status().addresses);
  for (let i = 0; i < 30; i++) await guests.start(`eve${i}`, { processor }, { bootstrap });
  for (let i = 0; i < 5; i++) await nodes.sleep(1_000).then(() => groups[0]?.execute({ add: 1 }));
  deepEqual(leadership(), before);
  equal(guests.jobs, jobs);
  for (const network of members) equal(network.status().peers, 1);
  ok(nodes.log.some(({ message }) => /does not lead to the trusted root/.test(message)));
});
