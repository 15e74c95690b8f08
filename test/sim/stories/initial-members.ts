import { deepEqual, equal } from "node:assert/strict";
import type { Group } from "../../../src/groups/index.ts";
import type { SimNode } from "../../../src/sim/simulate.ts";
import { RunViolation } from "../invariants/index.ts";
import { Counter } from "./cast.ts";
import { story } from "./story.ts";
import type { StorySim } from "./story-sim.ts";

/** The work that one leader did outside the log. */
interface Work {
  readonly by: string;
  readonly term: number;
}

/** A node that has no bootstrap addresses, and joins with `expect: 1`. */
class GroupFormation {
  readonly node: SimNode;
  readonly errors: string[];
  readonly #works: Work[];
  readonly #storage: "memory" | "file";
  group: Group<typeof Counter>;

  constructor(node: SimNode, options: { errors: string[]; works: Work[]; storage: "memory" | "file" }) {
    this.node = node;
    this.errors = options.errors;
    this.#works = options.works;
    this.#storage = options.storage;
    this.group = this.#join();
  }

  get problems(): readonly string[] {
    return this.node.network.status().problems.map(({ code }) => code);
  }

  async restart(): Promise<void> {
    this.node.crash();
    await this.node.restart();
    this.group = this.#join();
  }

  #join(): Group<typeof Counter> {
    const group = this.node.network.groups.join("counter", { machine: Counter, expect: 1, storage: this.#storage });
    const { name } = this.node;
    group.whileLeader(({ term }) => void this.#works.push({ by: name, term })).catch(() => {});
    return group;
  }
}

async function foundAlone(
  sim: StorySim,
  storage: "memory" | "file",
  names: readonly string[] = ["ada", "bob", "cyd"],
): Promise<{ all: GroupFormation[]; works: Work[] }> {
  const works: Work[] = [];
  const all: GroupFormation[] = [];
  for (const name of names) {
    const errors: string[] = [];
    const quiet = (): void => {};
    const logger = {
      debug: quiet,
      info: quiet,
      warn: quiet,
      error: (_: object, text: string) => void errors.push(text),
    };
    all.push(new GroupFormation(await sim.node(name, { bootstrap: [], logger }), { errors, works, storage }));
  }
  await sim.until(() => all.every(({ group }) => group.isLeader), { withinMs: 10_000 });
  return { all, works };
}

/** Starts a node that knows all initial members. Through it they learn of each other. */
const introduce = (sim: StorySim): Promise<SimNode> => sim.node("hub");
const areOne = (all: readonly GroupFormation[]): boolean =>
  new Set(all.map(({ group }) => group.leader)).size === 1 && all.every(({ group }) => group.state === "online");

/** Terms fence the work that leaders do outside the log. So the term of the present leader must be later than all terms in which others led. */
function assertFenced(all: readonly GroupFormation[], works: readonly Work[]): void {
  const leader = all.find(({ group }) => group.isLeader) as GroupFormation;
  const others = works.filter(({ by }) => by !== leader.node.name);
  equal(others.length >= 2, true);
  const { term } = leader.group;
  const late = others.find((work) => work.term >= term);
  if (late !== undefined)
    throw new RunViolation("one-lease", `it goes on in term ${term}, and ${late.by} led in ${late.term}`);
  assertNoTermTwice(works);
}

function assertNoTermTwice(works: readonly Work[]): void {
  const terms = works.map(({ by, term }) => `${by} in term ${term}`);
  const twice = terms.find((one, at) => terms.indexOf(one) !== at);
  if (twice !== undefined) throw new RunViolation("one-lease", `work was begun twice by ${twice}`);
}

for (const storage of ["memory", "file"] as const) {
  const where = storage === "memory" ? "in memory" : "on disk";

  story(`empty single-member groups ${where} merge when they meet, and continue in a new term`, async (sim) => {
    const { all, works } = await foundAlone(sim, storage);
    // A read that found an empty group is also right in any other group that was empty then.
    for (const { group } of all) if (sim.random() < 0.5) equal((await group.query("value")).result, 0);
    await sim.sleep(sim.random() * 15_000);
    await introduce(sim);
    await sim.until(() => areOne(all), { withinMs: 20_000 });
    assertFenced(all, works);
    for (const { group } of all) await group.execute({ add: 1 });
    for (const { group } of all) equal((await group.query("value")).result, 3);
    deepEqual(
      all.flatMap(({ errors }) => errors),
      [],
    );
  });

  story(`empty single-member groups ${where} merge into the one that has a command`, async (sim) => {
    const { all, works } = await foundAlone(sim, storage);
    const first = all[Math.floor(sim.random() * all.length)] as GroupFormation;
    await first.group.execute({ add: 5 });
    const { leader } = first.group;
    await sim.sleep(sim.random() * 15_000);
    await introduce(sim);
    await sim.until(() => areOne(all), { withinMs: 20_000 });
    equal(first.group.leader, leader);
    assertFenced(all, works);
    for (const { group } of all) equal((await group.query("value")).result, 5);
  });

  story(`two single-member groups ${where} with commands keep their data and report split brain`, async (sim) => {
    sim.allowRivals();
    const { all } = await foundAlone(sim, storage);
    const [ada, bob, cyd] = all as [GroupFormation, GroupFormation, GroupFormation];
    await ada.group.execute({ add: 5 });
    await bob.group.execute({ add: 7 });
    await introduce(sim);
    const sayIt = ({ problems, errors }: GroupFormation): boolean => problems.includes("rival") && errors.length === 1;
    await sim.until(() => sayIt(ada) && sayIt(bob), { withinMs: 2_500 });
    await sim.until(() => cyd.group.position === 1, { withinMs: 20_000 });
    await sim.sleep(30_000);
    deepEqual([(await ada.group.query("value")).result, (await bob.group.query("value")).result], [5, 7]);
  });
}

story("two unused single-member groups merge, including the members that joined them later", async (sim) => {
  const groups: Group<typeof Counter>[] = [];
  for (const [initialMember, follower] of [
    ["ada", "dan"],
    ["bob", "eve"],
  ] as const) {
    const first = await sim.node(initialMember, { bootstrap: [] });
    const group = first.network.groups.join("counter", { machine: Counter, expect: 1 });
    await sim.until(() => group.isLeader, { withinMs: 10_000 });
    const second = await sim.node(follower, { bootstrap: [...first.network.status().addresses] });
    const role = sim.random() < 0.5 ? ({ expect: 1 } as const) : ({ leadership: "observer" } as const);
    const next = second.network.groups.join("counter", { machine: Counter, ...role });
    await sim.until(() => next.state === "online", { withinMs: 10_000 });
    groups.push(group, next);
  }
  await sim.node("hub");
  const isOne = (): boolean => groups.every(({ state, leader }) => state === "online" && leader === groups[0]?.leader);
  await sim.until(isOne, { withinMs: 60_000 });
  for (const group of groups) await group.execute({ add: 1 });
  for (const group of groups) equal((await group.query("value")).result, 4);
});

story(
  "single-member groups that crash during a merge lose no command, and either merge or report split brain",
  async (sim) => {
    sim.allowRivals();
    const { all, works } = await foundAlone(sim, "file");
    const [first, ...others] = all as [GroupFormation, GroupFormation, GroupFormation];
    await introduce(sim);
    const calls = sim.sleep(sim.random() * 300).then(() => first.group.execute({ add: 5 }, { timeoutMs: 30_000 }));
    const crashes = others.map(async (one) => {
      for (let left = 3; left > 0; left--) {
        await sim.sleep(sim.random() * 200);
        await one.restart();
      }
    });
    await Promise.all([calls, ...crashes]);
    const areSettled = (): boolean =>
      all.every(({ group }) => group.state === "online") &&
      (areOne(all) || all.every(({ problems }) => problems.includes("rival")));
    await sim.until(areSettled, { withinMs: 60_000 });
    equal((await first.group.query("value")).result, 5);
    assertNoTermTwice(works);
  },
);

story(
  "a command sent while two single-member groups merge is applied in the merged group",
  async (sim) => {
    sim.allowRivals();
    const { all } = await foundAlone(sim, "file", ["ada", "bob"]);
    const [ada, bob] = all as [GroupFormation, GroupFormation];
    // The restart puts bob in a later term than ada, so bob can accept the merge request without an election.
    await bob.restart();
    await bob.group.execute({ add: 5 });
    await introduce(sim);
    await sim.until(() => all.every(({ group }) => group.members.length === 2), { withinMs: 20_000 });
    // Depending on which node dialed, ada sends the request now or in 100 ms. The reply takes 200 ms, so the command arrives in between in both cases.
    await sim.sleep(130);
    const sent = ada.group.execute({ add: 7 }, { timeoutMs: 20_000 });
    await Promise.all([sent, sim.until(() => areOne(all), { withinMs: 20_000 })]);
    for (const { group } of all) equal((await group.query("value")).result, 12);
  },
  { faults: { delayMs: [100, 100] } },
);

story(
  "a command sent while the other single-member group moves to a later term is applied in the merged group",
  async (sim) => {
    const { all } = await foundAlone(sim, "file", ["ada", "bob"]);
    const [ada, bob] = all as [GroupFormation, GroupFormation];
    await bob.group.execute({ add: 5 });
    const { term } = bob.group;
    await introduce(sim);
    await sim.until(() => bob.group.term > term, { withinMs: 20_000 });
    const sent = ada.group.execute({ add: 7 }, { timeoutMs: 20_000 });
    await Promise.all([sent, sim.until(() => areOne(all), { withinMs: 20_000 })]);
    for (const { group } of all) equal((await group.query("value")).result, 12);
  },
  { faults: { delayMs: [50, 100] } },
);

story("linked nodes that join together with `expect: 1` and write immediately form one group", async (sim) => {
  const nodes = [await sim.node("ada"), await sim.node("bob"), await sim.node("cyd")];
  await sim.until(() => nodes.every(({ network }) => network.status().peers === 2), { withinMs: 10_000 });
  const groups = nodes.map(({ network }) => network.groups.join("counter", { machine: Counter, expect: 1 }));
  const writes = await Promise.all(groups.map((group) => group.execute({ add: 1 }, { timeoutMs: 20_000 })));
  deepEqual(writes.map(({ result }) => result).sort(), [1, 2, 3]);
});
