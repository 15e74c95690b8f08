// What an application sees of `require: { ticket: tdxValidator(...) }`.
import { deepEqual, equal, match, rejects } from "node:assert/strict";
import { defineService, defineStream, type Network } from "../../../src/index.ts";
import { Counter, counted, type Nodes } from "../../support/groups/nodes.ts";
import { type Guests, guestScenario } from "./guests.ts";
import { ATTRIBUTE } from "./platform.ts";

const Secrets = defineStream<string>("secrets");
const Keys = defineService<null, string>("keys");
const OTHER_IMAGE = { measurements: { rtMr2: "ee".repeat(48) } };

/** Starts the nodes that a rule must reject. Returns each with the reason. */
async function impostors(nodes: Nodes, guests: Guests, genuine: Network): Promise<[Network, RegExp][]> {
  const copied = await guests.tickets()(genuine.peerId);
  return [
    [await guests.start("image", OTHER_IMAGE), /differs from `accept` in rtMr2; .* has rtMr2 e{96}/],
    [await guests.start("debug", { attributes: ATTRIBUTE.septVeDisable | ATTRIBUTE.debug }), /debug mode/],
    [await nodes.start("copy", { tickets: copied }), /for another peer/],
  ];
}

guestScenario("a stream, a service and a group admit only the right guest", async (nodes, guests) => {
  const require = { ticket: guests.validator() };
  const outside = await nodes.start("outside");
  const guest = await guests.start("guest");
  const others = await impostors(nodes, guests, guest);
  const all = [guest, ...others.map(([network]) => network)];

  const producer = outside.streams.produce(Secrets, { require });
  const received: string[] = [];
  for (const network of all) {
    void (async () => {
      for await (const _ of network.streams.consume(Secrets)) received.push(network.peerId);
    })().catch(() => {});
  }
  outside.services.serve(Keys, () => "the key", { require });
  const clients = all.map((network) => network.services.connect(Keys, { timeoutMs: 2_000 }));
  const join = (network: Network) => network.groups.join("vault", { machine: Counter, expect: 1, require });
  const vault = join(guest);
  await vault.execute({ add: 7 });
  const rejected = [...all.slice(1), outside].map(join);
  await nodes.sleep(3_000);

  await producer.send("a secret");
  equal(await clients[0]?.call(null), "the key");
  for (const client of clients.slice(1)) await rejects(client.call(null), { code: "no-server" });
  deepEqual(received, [guest.peerId]);
  equal(await counted(vault), 7);
  for (const group of rejected) await rejects(group.execute({ add: 1 }), { code: "not-allowed" });
  for (const [network, reason] of [...others, [outside, /no ticket of the required kind/] as const])
    match(
      network
        .status()
        .problems.map(({ message }) => message)
        .join(),
      reason,
    );
  // The collateral and the genuine quote. The other tickets fail before the expensive check.
  equal(guests.jobs, 2);
});

guestScenario("guests are admitted within 25 s after the collateral server returns", async (nodes, guests) => {
  let isDown = true;
  const collateral = () => (isDown ? Promise.reject(new Error("down")) : guests.platform.collateral());
  const require = { ticket: guests.validator({ collateral }) };
  const guest = await guests.start("guest");
  const outside = await nodes.start("outside");
  const producer = outside.streams.produce(Secrets, { require });
  guest.streams.consume(Secrets);
  guest.services.serve(Keys, () => "the key");
  const client = outside.services.connect(Keys, { require });
  // The node outside may follow the group, but only the guest may vote.
  const join = (network: Network) =>
    network.groups.join("vault", { machine: Counter, expect: 1, require: { vote: require } });
  const groups = [join(guest), join(outside)];
  const online = [producer, client, ...groups].map((one) => one.when.online());
  let onlineCount = 0;
  for (const one of online) void one.then(() => onlineCount++);
  await nodes.sleep(40_000);
  equal(nodes.log.filter(({ message }) => /^a (producer|client) cannot validate/.test(message)).length, 2);
  equal(onlineCount, 0);
  match(
    guest
      .status()
      .problems.map(({ message }) => message)
      .join(),
    /cannot validate tickets \(the collateral/,
  );
  isDown = false;
  await nodes.within(25_000, Promise.all(online));
});
