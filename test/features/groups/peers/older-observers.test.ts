// An observer that only reads is not connected to the leader, and still delays a version switch.
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { THIS_CODE } from "../../../../src/groups/api/group-registry.ts";
import { defineMachine, type Group } from "../../../../src/groups/index.ts";
import { fetchHandler } from "../../../../src/http/index.ts";
import { SimDisk } from "../../../../src/storage/index.ts";
import { type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../../support/groups/problem-kit.ts";
import { SECRET, statusOf } from "../cluster-status.ts";

const VOTERS = ["ada", "bob", "cyd"];
const DELAY_MS = 15_000;
const CODE = { ...THIS_CODE, settleMs: DELAY_MS, versionOverdueMs: 100_000 };
const rules = (version: number) =>
  defineMachine("rules", {
    version,
    state: () => ({}),
    commands: { version: (_, __: null, context) => context.version },
  });
type Rules = Group<ReturnType<typeof rules>>;

/** Starts the voters at version 1. Nodes with other names are observers. */
async function startShop(nodes: Nodes) {
  const disks = new Map<string, SimDisk>();
  const groups = new Map<string, Rules>();
  const of = (name: string) => groups.get(name) as Rules;
  const deploy = async (name: string, version: number): Promise<Rules> => {
    if (nodes.has(name)) await nodes.network(name).close();
    const disk = disks.get(name) ?? new SimDisk(name, nodes.world.random.fork(name));
    disks.set(name, disk);
    const network = await nodes.start(name, { disk, nodeName: name, secret: SECRET, code: CODE });
    const role = VOTERS.includes(name) ? { expect: 3 } : { leadership: "observer" as const };
    groups.set(name, network.groups.join("shop", { machine: rules(version), ...role }));
    return of(name);
  };
  const lead = (name: string) => of(name).transferLeadership(nodes.network(name).peerId);
  const upgradeVoters = async (): Promise<void> => {
    for (const name of VOTERS) await (await deploy(name, 2)).when.online();
    await lead("ada");
  };
  const versionAfter = async (ms: number): Promise<number> => {
    await nodes.sleep(ms);
    return (await of("ada").execute({ version: null })).result;
  };
  for (const name of VOTERS) await deploy(name, 1);
  await versionAfter(0);
  return { deploy, lead, upgradeVoters, versionAfter };
}

const problemsOf = (nodes: Nodes, ...names: string[]): string[] =>
  names.flatMap((name) => nodes.network(name).status().problems).map(({ code }) => code);

scenario("a reading observer delays the switch under each leader, and a long delay is a problem", async (nodes) => {
  const shop = await startShop(nodes);
  await (await shop.deploy("eve", 1)).when.online();
  await shop.upgradeVoters();
  equal(await shop.versionAfter(3 * DELAY_MS), 1);
  deepEqual((await statusOf(nodes)).groups[0]?.pendingVersion, { version: 2, waitsFor: ["eve"], inMs: null });
  await shop.lead("bob");
  equal(await shop.versionAfter(3 * DELAY_MS), 1);
  deepEqual(problemsOf(nodes, ...VOTERS, "eve"), []);

  await expectProblem(nodes, "bob", "version-delayed", /switch to version 2 .*such as `eve`/);
  await shop.lead("cyd");
  await nodes.sleep(3_000);
  deepEqual([problemsOf(nodes, "ada", "bob"), problemsOf(nodes, "cyd")], [[], ["version-delayed"]]);
  await shop.deploy("eve", 2);
  await expectResolved(nodes, "cyd", "version-delayed");
  equal(await shop.versionAfter(2 * DELAY_MS), 2);
});

scenario("an observer behind a chain of others delays the switch, until a while after it is gone", async (nodes) => {
  const shop = await startShop(nodes);
  await shop.deploy("near", 2);
  for (const name of ["left", "right"]) {
    await shop.deploy(name, 2);
    nodes.cut([name], VOTERS);
  }
  const eve = await shop.deploy("eve", 1);
  nodes.cut(["eve"], [...VOTERS, "near"]);
  await eve.when.online();
  await shop.upgradeVoters();
  equal(await shop.versionAfter(4 * DELAY_MS), 1);
  const { distance } = nodes.network("eve").inspect().groups[0] as { distance: number };
  ok(distance === 3 || distance === 4, "eve follows left or right, and one of those may follow the other");
  nodes.kill("eve");
  equal(await shop.versionAfter(DELAY_MS / 2), 1, "it may only be restarting");
  equal(await shop.versionAfter(DELAY_MS), 2);
});

scenario("an observer has time to reconnect when the member that reported it dies", async (nodes) => {
  const shop = await startShop(nodes);
  const eve = await shop.deploy("eve", 1);
  nodes.cut(["eve"], ["ada", "cyd"]);
  await eve.when.online();
  await shop.upgradeVoters();
  equal(await shop.versionAfter(2 * DELAY_MS), 1);
  await nodes.sleep(2 * DELAY_MS);
  nodes.cut(["eve"], ["bob"]);
  nodes.kill("bob");
  await shop.deploy("bob", 2);
  equal(await shop.versionAfter(DELAY_MS / 3), 1);
  nodes.heal();
  equal(await shop.versionAfter(3 * DELAY_MS), 1);
});

scenario("observers that missed the switch fail their group's probe, and the status shows each once", async (nodes) => {
  const shop = await startShop(nodes);
  const observers = ["eve", "fay"];
  for (const name of observers) await (await shop.deploy(name, 1)).when.online();
  const handle = fetchHandler(nodes.network("eve"));
  const probe = (path: string): Response => handle(new Request(`http://localhost${path}`));
  equal(probe("/readyz?group=shop").status, 200);
  nodes.cut(observers, VOTERS);
  await shop.upgradeVoters();
  equal(await shop.versionAfter(2 * DELAY_MS), 2);
  nodes.heal();

  const sentence = /observer `eve` at \S+ gets no changes from group `shop`.*upgrade to a build with version 2/;
  await expectProblem(nodes, "eve", "observer-outdated", sentence);
  await nodes.sleep(90_000);
  deepEqual(problemsOf(nodes, "eve"), ["observer-outdated"]);
  deepEqual([probe("/readyz").status, probe("/readyz?group=shop").status], [200, 503]);
  equal(await probe("/readyz?group=shop").text(), "group shop rejects this node as too old\n");
  const { verdict, problems, notes } = await statusOf(nodes);
  deepEqual([verdict, problems.map(({ level }) => level), notes], ["well", ["advisory", "advisory"], []]);
  match(problems.map(({ message }) => message).join("\n"), sentence);

  for (const name of observers) await (await shop.deploy(name, 2)).when.online();
  for (const name of VOTERS) await expectResolved(nodes, name, "observer-outdated", 65_000);
  ok(nodes.network("eve").status().ready);
});
