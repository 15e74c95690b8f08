// An inspection client reaches nodes behind NAT through a relay, on virtual time.
import { deepEqual, doesNotMatch, equal, match, ok, rejects } from "node:assert/strict";
import { it } from "node:test";
import { statusText } from "../../../src/cli/commands/status-text.ts";
import { hashBytes, Identity, idOfName, secretsOf, UniqueId } from "../../../src/identity/index.ts";
import { defineMap, type NetworkOptions } from "../../../src/index.ts";
import { CollectionReader, clusterStatusOf, InspectionClient, Surveyor } from "../../../src/inspection/index.ts";
import { type SimulatedNode, Simulation } from "../../../src/sim/simulation.ts";
import { FIRST_SEED } from "../../support/seeds.ts";

const SECRET = "a secret that is long enough";
const FIRST = "10.0.0.1:7000";
const never = (): AbortSignal => new AbortController().signal;

/** A relay, `ada` and `bob` behind different NATs, and a client outside. */
async function start(simulation: Simulation, { punch, ...options }: NetworkOptions, addresses: readonly string[]) {
  const relay = await simulation.addNode("relay", { ...options, nodeName: "relay", relay: true, punch });
  const atHome = (nodeName: string): Promise<SimulatedNode> =>
    simulation.addNode(nodeName, { ...options, nodeName, bootstrap: FIRST }, { nat: nodeName });
  const [ada, bob] = [await atHome("ada"), await atHome("bob")];
  const groups = [ada, bob].map(({ network }) => network.collections.join("stock", { expect: 2 }));
  await Promise.all(groups.map((group) => group.when.online()));
  // The nodes open their own circuits first.
  await simulation.sleep(12_000);
  const env = simulation.world.env("visitor");
  const identity = Identity.fromSeed(hashBytes("visitor"));
  const transport = simulation.wire.transport({ env, identity, address: "127.0.0.1:1" });
  const network = relay.network.id;
  const visitor = new InspectionClient({ env, identity, transport, network, secrets: secretsOf(options.secret) });
  const surveyor = new Surveyor({ env, inspector: visitor, addresses, graceMs: 1_500, timeoutMs: 5_000 });
  const reader = new CollectionReader(env, surveyor, idOfName(network, "stock"), undefined);
  return { simulation, relay, ada, bob, groups, inspector: visitor, surveyor, reader };
}

function check(
  title: string,
  story: (parts: Awaited<ReturnType<typeof start>>) => Promise<void>,
  options: NetworkOptions = { secret: SECRET },
): void {
  it(title, async () => {
    const simulation = new Simulation({ seed: FIRST_SEED, usualDelay: { fromUs: 10_000, toUs: 30_000 } });
    await simulation.world.run(async () => {
      const parts = await start(simulation, options, [FIRST]);
      await story(parts);
      await parts.inspector.close();
    });
  });
}

function circuitsAt({ network }: SimulatedNode): string {
  const [, count] = /^mosaik_relay_opened_total\S* (\d+)/m.exec(network.metrics()) ?? [];
  ok(count !== undefined);
  return count;
}

check("status queries nodes behind NAT, and shows who relays what", async ({ simulation, surveyor, bob, relay }) => {
  const sinceUs = simulation.world.nowUs;
  const clusterStatus = clusterStatusOf(await surveyor.poll());
  ok(simulation.world.nowUs - sinceUs < 1_500_000, "it does not wait for the direct dials to time out");
  deepEqual(
    [clusterStatus.verdict, clusterStatus.relayedLinks],
    ["well", [{ between: ["ada", "bob"], relay: "relay" }]],
  );
  deepEqual(
    clusterStatus.nodes.map(({ name, hasAnswered, isRelay, via }) => [name, hasAnswered, isRelay, via]),
    [
      ["ada", true, undefined, "relay"],
      ["bob", true, undefined, "relay"],
      ["relay", true, true, undefined],
    ],
  );
  const text = statusText("shop", clusterStatus, 0);
  match(text, /\nada +10\.0\.0\.2:7000 via relay .*\nrelay +10\.0\.0\.1:7000 \(relay\) /s);
  match(text, /\n\nRELAYED LINK +RELAY\nada ↔ bob +relay$/);

  bob.crash({ silent: true });
  await surveyor.poll();
  const { unasked } = await surveyor.poll();
  deepEqual(
    unasked.map(({ name, address, message }) => [name, address, message]),
    [["bob", bob.address, "does not answer, directly or through its relay"]],
  );
  equal(relay.network.discovery.peers().length, 2, "the client is not a peer");
});

check("a watch through a relay outlasts the idle timeout", async ({ simulation, reader, groups, relay }) => {
  const levels = groups[0]?.collection(defineMap<string, number>("levels"));
  await levels?.set("a", 1);
  const request = { collection: "levels", key: undefined, isCurrent: true };
  const { position: known } = await reader.read({ ...request, known: undefined }, never());
  const opened = circuitsAt(relay);
  void simulation.sleep(45_000).then(() => levels?.set("b", 2));
  while ((await reader.read({ ...request, known }, never())).size < 2);
  equal(circuitsAt(relay), opened);
});

check(
  "without a secret, a client on the relay's host is not local to the nodes behind it",
  async ({ surveyor }) => {
    const { reports, unasked } = await surveyor.poll();
    deepEqual([reports.map(({ name }) => name), unasked.length], [["relay"], 2]);
    for (const { message } of unasked) match(message, /only local clients may inspect this node/);
  },
  { insecure: true },
);

check(
  "a client gets a circuit only after admission, and only to a peer of the relay",
  async ({ inspector, ada, relay }) => {
    const opened = circuitsAt(relay);
    const stranger = await inspector.visit(undefined, [FIRST], never());
    await rejects(stranger.circuitTo(ada.network.peerId, never()), /the link has closed/);
    equal(circuitsAt(relay), opened);

    await inspector.present([], ["staff"]);
    const visit = await inspector.visit(undefined, [FIRST], never());
    await visit.ask(1);
    await rejects(visit.circuitTo(UniqueId.from("unknown") as never, never()), /not connected to the relay/);
    const relayed = await inspector.visitThrough([visit], ada.network.peerId, ada.address, never());
    await relayed.ask(1);
    await rejects(relayed.circuitTo(relay.network.peerId, never()), /not a relay/);
  },
  { secret: SECRET, tags: ["staff"], require: { tags: ["staff"] } },
);

check("a relay that carries nothing adds no table", async ({ simulation, surveyor, ada, bob }) => {
  [ada.nat, bob.nat] = [undefined, undefined];
  await simulation.sleep(75_000);
  const clusterStatus = clusterStatusOf(await surveyor.poll());
  doesNotMatch(statusText("shop", clusterStatus, 0), /RELAYED|via/);
  ok(!("relayedLinks" in clusterStatus));
});

check(
  "the status lists a punched link as direct",
  async ({ surveyor }) => {
    const clusterStatus = clusterStatusOf(await surveyor.poll());
    deepEqual([clusterStatus.relayedLinks, clusterStatus.punchedLinks], [undefined, [{ between: ["ada", "bob"] }]]);
    match(statusText("shop", clusterStatus, 0), /\n\nPUNCHED LINK +PATH\nada ↔ bob +direct$/);
  },
  { secret: SECRET, punch: true },
);
