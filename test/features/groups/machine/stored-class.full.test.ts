// `defineClassMachine` opens the groups that 0.12.0 has stored with options that are gone. It needs the git history.
import { deepEqual, equal } from "node:assert/strict";
import { THIS_CODE } from "../../../../src/groups/index.ts";
import { type AnyMachine, defineClassMachine } from "../../../../src/index.ts";
import { type Build, releaseWith } from "../../../compat/builds/builds.ts";
import { type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { deployer, nodesThatLogged } from "../../../support/groups/redeploy.ts";
import { provider, session, Table } from "../state-sync-kit.ts";
import { JOIN, LEAVE, line, New } from "./line-kit.ts";

type Old = Build & {
  defineStateMachine(name: string, options: object): AnyMachine;
  defineOldClass: typeof defineClassMachine;
};
const { defineStateMachine, defineOldClass, createNode } = await releaseWith<Old>(
  "0.12.0",
  'export { defineClassMachine as defineOldClass, defineStateMachine } from "./src/index.ts";',
);
const NAMES = ["ada", "bob", "cyd"];
const [SIGNATURE, SYNC] = [{ rowsMax: 100 }, { provider, session }];

class SignedTable extends Table {
  signature(): unknown {
    return SIGNATURE;
  }
  stateSync(): typeof SYNC {
    return SYNC;
  }
}
const Moved = defineClassMachine("table", () => new SignedTable(), { commands: "unnamed" });

/** Writes before and after the upgrade, and then restarts a member and reads everything. */
async function expectMove(nodes: Nodes, before: AnyMachine, after: AnyMachine): Promise<void> {
  const deployTo = deployer(nodes, 3);
  const code = { ...THIS_CODE, compareEveryMs: 2_000, settleMs: 2_000 };
  const deploy = (name: string, machine: AnyMachine) =>
    deployTo(name, machine as typeof Moved, { code, ...(machine === before && { create: createNode }) });
  const rows: string[] = [];
  async function write(name: string, machine: AnyMachine): Promise<void> {
    const group = await deploy(name, machine);
    for (let count = 0; count < 15; count++) await group.execute([rows.push(name) - 1, name]);
    await nodes.sleep(3_000);
  }
  for (const name of ["bob", "cyd"]) await deploy(name, before);
  await write("ada", before);
  await Promise.all(NAMES.map((name) => nodes.network(name).close()));
  for (const name of ["bob", "cyd"]) await deploy(name, after);
  for (const name of NAMES) await write(name, after);
  const restarted = await deploy("ada", after);
  deepEqual((await restarted.query("all")).result, rows);
  equal(restarted.voters, 3);
  deepEqual(nodesThatLogged(nodes, /replicas differ|different state|signature is/), []);
}

scenario("a group of `defineStateMachine` opens once its options `signature` and `sync` are methods", (nodes) => {
  const before = defineStateMachine("table", { create: () => new Table(), signature: SIGNATURE, sync: SYNC });
  return expectMove(nodes, before, Moved);
});

scenario("a group whose `signature()` was ignored opens with a higher `version`", (nodes) => {
  const create = (): SignedTable => new SignedTable();
  return expectMove(
    nodes,
    defineStateMachine("table", { create }),
    defineClassMachine("table", create, { commands: "unnamed", version: 2 }),
  );
});

for (const [title, options, commands] of [
  ["no `addedCommands`", {}, [JOIN, JOIN, LEAVE]],
  ["`addedCommands` that it has used", { addedCommands: ["leave"] }, [JOIN, JOIN, LEAVE]],
  ["`addedCommands` that it has not used", { addedCommands: ["leave"] }, [JOIN]],
] as const) {
  scenario(`a class with ${title} opens with a list`, async (nodes) => {
    const deploy = deployer(nodes, 1);
    await (await deploy("ada", line(true, options, defineOldClass), { create: createNode })).executeMany([...commands]);
    const group = await deploy("ada", New);
    deepEqual((await group.executeMany([JOIN, LEAVE])).result, [2, 1]);
  });
}
