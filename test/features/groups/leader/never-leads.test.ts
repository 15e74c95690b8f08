import { deepEqual, equal, rejects } from "node:assert/strict";
import { SimDisk } from "../../../../src/storage/index.ts";
import { Counter, type Counters, type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../../support/groups/problem-kit.ts";

const NAMES = ["ada", "bob", "cyd"] as const;

/** Nodes of one group that keep their disks. */
class Trio {
  readonly #nodes: Nodes;
  readonly #disks = new Map<string, SimDisk>();

  constructor(nodes: Nodes) {
    this.#nodes = nodes;
  }

  /** Starts a member. After a kill, the same name is the same member again. */
  async join(name: string, leadership: "normal" | "never", expect = 3): Promise<Counters> {
    const disk = this.#disks.get(name) ?? new SimDisk(name, this.#nodes.world.random.fork(`disk/${name}`));
    this.#disks.set(name, disk);
    const network = await this.#nodes.start(name, { nodeName: name, disk });
    return network.groups.join("counter", { expect, machine: Counter, leadership });
  }

  /** @param never - the members that never lead */
  async found(never: readonly string[]): Promise<[Counters, Counters, Counters]> {
    const groups: Counters[] = [];
    for (const name of NAMES) groups.push(await this.join(name, never.includes(name) ? "never" : "normal"));
    return groups as [Counters, Counters, Counters];
  }
}

const problemsOf = (nodes: Nodes, name: string): readonly (readonly [string, string])[] =>
  nodes
    .network(name)
    .status()
    .problems.map(({ code, message }) => [code, message]);

for (const [at, never] of NAMES.entries()) {
  scenario(`a group in which ${never} never leads opens, and survives the loss of its leader`, async (nodes) => {
    const groups = await new Trio(nodes).found([never]);
    const voter = groups[at] as Counters;
    await nodes.within(10_000, Promise.all(groups.map((group) => group.when.online())));
    equal((await voter.execute({ add: 1 })).result, 1);
    const leader = groups.findIndex(({ isLeader }) => isLeader);
    nodes.kill(NAMES[leader] as string);
    equal((await voter.execute({ add: 1 }, { timeoutMs: 20_000 })).result, 2);
    deepEqual(
      groups.map(({ isLeader }, i) => i !== leader && isLeader),
      groups.map((_, i) => i !== leader && i !== at),
    );
  });
}

scenario("leadership is not transferred to a member that never leads, and the error explains why", async (nodes) => {
  const groups = await new Trio(nodes).found(["cyd"]);
  const [ada, bob, cyd] = groups;
  await nodes.within(10_000, Promise.all(groups.map((group) => group.when.online())));
  const [leader, other] = ada.isLeader ? [ada, bob] : [bob, ada];
  for (const group of [leader, other]) {
    await rejects(group.transferLeadership(nodes.network("cyd").peerId), { code: "group-offline", message: /"never"/ });
  }
  equal(leader.isLeader, true);
  await cyd.transferLeadership();
  equal(other.isLeader, true);
});

scenario(
  "if the remaining voters never lead, they report `no-candidate` until an eligible one returns",
  async (nodes) => {
    const trio = new Trio(nodes);
    const [ada, bob] = await trio.found(["bob", "cyd"]);
    await nodes.within(10_000, bob.when.online());
    await ada.execute({ add: 1 });
    await rejects(ada.leave(), { code: "group-offline" }, "nobody could let it go");
    nodes.kill("ada");
    await nodes.sleep(10_000);
    deepEqual([bob.isLeader, bob.leader], [false, undefined]);
    const sentence =
      /^group `counter` cannot elect a leader, .* restart `ada` at 10\.0\.0\.1:7000, or start one more member/;
    for (const name of ["bob", "cyd"]) {
      await expectProblem(nodes, name, "no-candidate", sentence);
      equal(problemsOf(nodes, name).length, 1);
    }
    await trio.join("ada", "normal");
    equal((await bob.execute({ add: 1 })).result, 2);
    await expectResolved(nodes, "bob", "no-candidate");
    await nodes.sleep(1_000);
    deepEqual(problemsOf(nodes, "bob"), []);
  },
);

scenario(
  "if the remaining voters never lead, one of them promotes an eligible member and transfers leadership to it",
  async (nodes) => {
    const trio = new Trio(nodes);
    const [ada, bob] = await trio.found(["bob", "cyd"]);
    await nodes.within(10_000, bob.when.online());
    await ada.execute({ add: 1 });
    nodes.kill("ada");
    const next = await trio.join("dan", "normal");
    await nodes.sleep(60_000);
    equal((await bob.execute({ add: 1 }, { timeoutMs: 30_000 })).result, 2);
    deepEqual([bob.isLeader, next.isLeader], [false, true]);
  },
);

scenario(
  "initial members that all never lead report it, and the group opens once one of them may lead",
  async (nodes) => {
    const trio = new Trio(nodes);
    const [, bob] = await trio.found(NAMES);
    await nodes.sleep(5_000);
    for (const name of NAMES) {
      deepEqual(problemsOf(nodes, name), [
        [
          "no-candidate",
          'group `counter` cannot elect a leader, because all reachable voters joined with `leadership: "never"`: restart one of the connected voters with a different `leadership`',
        ],
      ]);
    }
    nodes.kill("ada");
    const ada = await trio.join("ada", "normal");
    equal((await bob.execute({ add: 1 }, { timeoutMs: 20_000 })).result, 1);
    equal(ada.isLeader, true);
  },
);

scenario("a single initial member that never leads follows the next one", async (nodes) => {
  const trio = new Trio(nodes);
  const ada = await trio.join("ada", "never", 1);
  await nodes.sleep(5_000);
  deepEqual(
    problemsOf(nodes, "ada").map(([code]) => code),
    ["no-candidate"],
  );
  const bob = await trio.join("bob", "normal", 1);
  await nodes.within(30_000, Promise.all([ada.when.online(), bob.when.online()]));
  equal((await ada.execute({ add: 1 })).result, 1);
  deepEqual([ada.isLeader, bob.isLeader], [false, true]);
});
