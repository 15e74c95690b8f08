import { deepEqual, equal, match, ok } from "node:assert/strict";
import { MosaikError } from "../../../../src/index.ts";
import { type Counters, counted, expectErrors, type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../../support/groups/problem-kit.ts";
import {
  ALL,
  BadgeValidator,
  badge,
  idOf,
  initialMembers,
  inspected,
  member,
  refusalOf,
  retag,
  votersAmong,
} from "../../../support/groups/roles-kit.ts";

const NAMES = ["ada", "bob", "cyd", "dan", "eve", "fay", "gus"];
const WRITER = ["in", "write"];

/** Waits until these nodes vote. @returns the least number of voters meanwhile */
async function untilVoters(nodes: Nodes, group: Counters, wanted: readonly string[]): Promise<number> {
  let least = group.voters;
  const areThere = (): boolean => {
    least = Math.min(least, group.voters);
    return group.voters === wanted.length && votersAmong(nodes, group, wanted).length === wanted.length;
  };
  await nodes.within(20_000, nodes.until(areThere), `the votes of ${wanted.join(", ")}`);
  await nodes.sleep(5_000);
  ok(areThere(), "the voters stay");
  return least;
}

scenario("only members that satisfy `vote` form the group, and the others are ready without a vote", async (nodes) => {
  const strict = await member(nodes, "strict", WRITER, { expect: 1 });
  await member(nodes, "lax", WRITER, { require: undefined });
  const ada = await member(nodes, "ada", ALL);
  await member(nodes, "bob", ALL);
  await nodes.sleep(15_000);
  await expectProblem(nodes, "ada", "waiting", /2 of 3 connected/);
  equal(inspected(nodes, "ada").incarnation, undefined);
  await member(nodes, "cyd", ALL);
  await nodes.within(30_000, ada.when.online());
  await untilVoters(nodes, ada, ["ada", "bob", "cyd"]);
  nodes.kill("cyd");
  await member(nodes, "late", WRITER, { require: undefined });
  await nodes.within(15_000, Promise.all(["strict", "lax", "late"].map((name) => nodes.network(name).when.ready())));
  equal((await strict.execute({ add: 1 })).result, 1);
});

for (const count of [1, 3, 5]) {
  scenario(
    `a leader of ${count} that no longer satisfies \`vote\` keeps its vote until a successor has one, and steps down`,
    async (nodes) => {
      const names = NAMES.slice(0, count);
      const { ada } = (await initialMembers(nodes, names)) as { ada: Counters };
      await ada.transferLeadership(idOf(nodes, "ada"));
      retag(nodes, "ada", WRITER);
      await expectProblem(
        nodes,
        "ada",
        "unfit-voter",
        /this node may not vote in group `counter` \(it lacks the tag `vote`\).*start a member that satisfies/,
      );
      equal(await untilVoters(nodes, ada, names), count);
      equal(ada.isLeader, count === 1);
      await member(nodes, "new", ALL);
      equal(await untilVoters(nodes, ada, [...names.slice(1), "new"]), count);
      await expectResolved(nodes, "ada", "unfit-voter");
      deepEqual([ada.isLeader, (await ada.execute({ add: 1 })).result], [false, 1]);
    },
    [count],
  );
}

scenario(
  "voters keep their votes if none satisfies the rule, and are replaced one by one as eligible members join",
  async (nodes) => {
    const old = ["ada", "bob", "cyd"];
    const { ada } = await initialMembers(nodes, old, { maxVoters: 3 });
    for (const name of old) retag(nodes, name, WRITER);
    equal(await untilVoters(nodes, ada as Counters, old), 3);
    equal((await ada?.execute({ add: 1 }))?.result, 1);
    for (const name of ["dan", "eve", "fay"]) await member(nodes, name, ALL, { maxVoters: 3 });
    equal(await untilVoters(nodes, ada as Counters, ["dan", "eve", "fay"]), 3);
  },
);

scenario(
  "the group returns to `maxVoters` if a voter becomes eligible again after its successor was promoted",
  async (nodes) => {
    const { ada } = await initialMembers(nodes, ["ada"], { maxVoters: 1 });
    await member(nodes, "bob", ALL, { maxVoters: 1 });
    retag(nodes, "ada", WRITER);
    while (ada.voters < 2) await nodes.sleep(1);
    retag(nodes, "ada", ALL);
    await nodes.sleep(10_000);
    deepEqual([ada.voters, (await ada.execute({ add: 1 })).result], [1, 1]);
  },
);

scenario("no group forms while `vote` is undecided, and it forms when the key server is back", async (nodes) => {
  const validators = [new BadgeValidator(), new BadgeValidator(), new BadgeValidator()] as const;
  validators[2].isAway = true;
  const groups: Counters[] = [];
  for (const [at, ticket] of validators.entries())
    groups.push(await member(nodes, NAMES[at] as string, [], { require: { vote: { ticket } } }, { tickets: badge }));
  await nodes.sleep(15_000);
  ok(groups.every(({ state }) => state === "joining"));
  validators[2].isAway = false;
  await nodes.within(5_000, Promise.all(groups.map((group) => group.when.online())));
});

scenario("the last voter cannot leave the group to a member that may not vote", async (nodes) => {
  const { ada } = await initialMembers(nodes, ["ada"]);
  await (await member(nodes, "bob", WRITER, { require: undefined })).when.online();
  ok(MosaikError.is(await ada.leave().catch((cause: unknown) => cause), "last-voter"));
});

scenario("a member that may not vote forms no group from an export or a backup", async (nodes) => {
  const { ada } = await initialMembers(nodes, ["ada"]);
  await ada.execute({ add: 3 });
  const from: Uint8Array[] = [];
  for await (const piece of ada.export()) from.push(piece);
  await nodes.network("ada").close();
  nodes.invariants.onExtinct();

  expectErrors(nodes, "the group's member stopped");
  const bob = await member(nodes, "bob", WRITER, { expect: 1, from }, { bootstrap: [] });
  match((await refusalOf(bob.when.online())).message, /may not form this group from an export/);

  const backup = {
    path: "backup",
    version: "1",
    read: () => from,
    remove: async () => {},
    setAside: async () => "aside",
  };
  const backups = { find: async () => backup } as never;
  const cyd = await member(nodes, "cyd", WRITER, { expect: 1 }, { bootstrap: [], backups });
  await expectProblem(nodes, "cyd", "restore-failed", /cannot be restored: this node may not vote \(`not-allowed`/);
  retag(nodes, "cyd", ALL);
  equal(await counted(cyd, "strong"), 3);
});

for (const names of [
  ["ada", "bob"],
  ["ada", "bob", "cyd", "dan"],
]) {
  scenario(`a group that was formed by ${names.length} loses no voter without a successor`, async (nodes) => {
    const groups = await initialMembers(nodes, names);
    for (const name of [...names].sort((a, b) => Number(groups[a]?.isLeader) - Number(groups[b]?.isLeader))) {
      retag(nodes, name, WRITER);
      await nodes.sleep(15_000);
      deepEqual(votersAmong(nodes, groups["ada"] as Counters, names), names);
    }
  });
}
