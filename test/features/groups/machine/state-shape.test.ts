import { deepEqual, doesNotReject, equal, rejects } from "node:assert/strict";
import { defineMachine } from "../../../../src/groups/index.ts";
import { expectErrors, scenario } from "../../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../../support/groups/problem-kit.ts";
import { backUp, deployer, nodesThatLogged, repeat, restoring } from "../../../support/groups/redeploy.ts";

type State = Record<string, number>;
const queries = { all: (state: State) => state };
const counting = (field: string) => ({
  state: (): State => ({ [field]: 0 }),
  commands: { sell: (state: State) => ++(state[field] as number) },
  queries,
});
const renamed = { ...counting("sales"), version: 2, migrations: { 2: ({ sold }: State) => ({ sales: sold }) } };
const First = defineMachine("till", counting("sold"));
const Renamed = defineMachine("till", renamed);
const OBSERVER = { role: { leadership: "observer" } } as const;
const NO_ROLLBACK = /can no longer be rolled back/;

scenario("a new field is added and a deleted key is not, from a store, a transfer or a backup", async (nodes) => {
  const commands = { ...counting("sold").commands, take: (state: State) => delete state.gift };
  const build = (more: State) =>
    defineMachine("till", { state: (): State => ({ sold: 0, gift: 1, ...more }), commands, queries });
  const deploy = deployer(nodes, 1);
  const old = await deploy("ada", build({}));
  await old.execute("take");
  await repeat(90, () => old.execute("sell"));
  const starts = { eve: OBSERVER, bob: restoring("other", await backUp(old)), ada: {} };
  for (const [name, options] of Object.entries(starts)) {
    const group = await deploy(name, build({ refunds: 7 }), options);
    deepEqual((await group.query("all")).result, { sold: 90, refunds: 7 }, name);
  }
});

scenario("a migration runs once, and can be rolled back until the next snapshot", async (nodes) => {
  const deploy = deployer(nodes, 1);
  const first = await deploy("ada", First);
  await repeat(20, () => first.execute("sell"));
  equal((await (await deploy("ada", Renamed)).execute("sell")).result, 21);
  deepEqual((await (await deploy("ada", First)).query("all")).result, { sold: 21 });
  deepEqual(nodesThatLogged(nodes, NO_ROLLBACK), []);
  for (const sales of [71, 121]) {
    const group = await deploy("ada", Renamed);
    await doesNotReject(repeat(50, () => group.execute("sell")));
    deepEqual((await group.query("all")).result, { sales });
  }
  deepEqual(nodesThatLogged(nodes, NO_ROLLBACK), ["ada"]);
  await rejects((await deploy("ada", First)).query("all"), { code: "machine-failed" });
  expectErrors(
    nodes,
    "the group has a snapshot of version 2 of state machine `till`, but this build has version 1: start a build with version 2 or later. This member still stores the log and votes, but cannot serve requests",
  );
  deepEqual((await (await deploy("ada", Renamed)).query("all")).result, { sales: 121 });
});

scenario("an old backup is migrated, and a migrated one needs the new version immediately", async (nodes) => {
  const deploy = deployer(nodes, 1);
  const first = await deploy("ada", First);
  await first.execute("sell");
  const before = await backUp(first);
  const second = await deploy("ada", Renamed);
  await second.when.online();
  const after = await backUp(second);
  for (const [name, from] of Object.entries({ bob: before, cyd: after }))
    deepEqual((await (await deploy(name, Renamed, restoring(name, from))).query("all")).result, { sales: 1 });
  await rejects((await deploy("dan", First, restoring("dan", after))).query("all"), { code: "snapshot-refused" });
  expectErrors(nodes, "the group's member stopped");
});

const custom = {
  snapshot: (state: State, _version: number) => [state],
  restore: ([state]: Iterable<State>) => ({ ...state }),
};

for (const [kind, Next] of Object.entries({
  plain: Renamed,
  custom: defineMachine("till", { ...renamed, ...custom }),
})) {
  scenario(`an old voter or observer that needs a migrated ${kind} snapshot asks for an upgrade`, async (nodes) => {
    const deploy = deployer(nodes, 3);
    await deploy("ada", First);
    await deploy("bob", First);
    const cyd = await deploy("cyd", First);
    await repeat(30, () => cyd.execute("sell"));
    await (await deploy("ada", Next)).when.online();
    const bob = await deploy("bob", Next);
    await bob.when.online();
    await nodes.network("cyd").close();
    await repeat(100, () => bob.execute("sell"));
    for (const [name, options] of Object.entries({ cyd: {}, eve: OBSERVER })) {
      const outdated = await deploy(name, First, options);
      await expectProblem(nodes, name, "upgrade-needed", /upgrade it to version 2/);
      await outdated.close();
      await expectResolved(nodes, name, "upgrade-needed");
      deepEqual((await (await deploy(name, Next, options)).query("all")).result, { sales: 130 });
    }
    deepEqual(nodesThatLogged(nodes, /has gained|lacks the field/), []);
  });
}

scenario("a custom sync runs only between states of the same shape", async (nodes) => {
  const synced: State[] = [];
  const build = (parts: ReturnType<typeof counting>) =>
    defineMachine("till", {
      ...parts,
      ...custom,
      sync: {
        provider: (state) => ({ all: () => state }),
        session: async (state, { ask }) => void synced.push(Object.assign(state, await ask("all"))),
      },
    });
  const [Old, New] = [build(counting("sold")), build(renamed)];
  const deploy = deployer(nodes, 1);
  const observe = async (name: string, machine: typeof Old) =>
    (await (await deploy(name, machine, OBSERVER)).query("all")).result;
  const old = await deploy("ada", Old);
  await repeat(80, () => old.execute("sell"));
  deepEqual(await observe("bob", New), { sales: 80 });
  await nodes.network("bob").close();
  const next = await deploy("ada", New);
  deepEqual(await observe("cyd", Old), { sold: 80 });
  await nodes.network("cyd").close();
  equal(synced.length, 0);
  await repeat(80, () => next.execute("sell"));
  await nodes.sleep(30_000);
  deepEqual(await observe("dan", New), { sales: 160 });
  deepEqual(nodesThatLogged(nodes, /custom state sync succeeded/), ["dan"]);
});
