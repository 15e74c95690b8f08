import { deepEqual, equal, rejects } from "node:assert/strict";
import { defineClassMachine, defineMachine, THIS_CODE } from "../../../../src/groups/index.ts";
import { type Build, releaseWith } from "../../../compat/builds/builds.ts";
import { scenario } from "../../../support/groups/nodes.ts";
import { backUp, deployer, nodesThatLogged, repeat, restoring } from "../../../support/groups/redeploy.ts";

const release = await releaseWith<
  Build & { defineMachine: typeof defineMachine; defineClassMachine: typeof defineClassMachine }
>("0.7.0", 'export { defineClassMachine, defineMachine } from "./src/groups/index.ts";');
const RELEASED = { create: release.createNode };

type State = { sold: number };
const parts = {
  state: () => ({ sold: 0 }),
  commands: { sell: (state: State) => ++state.sold },
  queries: { all: (state: State) => state },
};
const Released = release.defineMachine("till", parts);
const Same = defineMachine("till", parts);
const Extended = defineMachine("till", { ...parts, state: () => ({ sold: 0, refunds: 0 }) });

scenario(
  "a snapshot or backup of 0.7.0 warns about a missing field, until an upgrade has replaced it",
  async (nodes) => {
    const deploy = deployer(nodes, 1);
    const old = await deploy("ada", Released, RELEASED);
    await repeat(20, () => old.execute("sell"));
    for (const [name, options] of Object.entries({ bob: restoring("other", await backUp(old)), ada: {} }))
      deepEqual((await (await deploy(name, Extended, options)).query("all")).result, { sold: 20 });
    await deploy("ada", Same);
    await nodes.sleep(3_000);
    deepEqual((await (await deploy("ada", Extended)).query("all")).result, { sold: 20, refunds: 0 });
    deepEqual(nodesThatLogged(nodes, /lacks the field `refunds`/), ["bob", "ada"]);
    equal((await (await deploy("ada", Released, RELEASED)).execute("sell")).result, 21);
  },
);

scenario("0.7.0 reads snapshots and backups that list fields, and has the same digests", async (nodes) => {
  const deploy = deployer(nodes, 3);
  const code = { ...THIS_CODE, compareEveryMs: 2_000 };
  const ada = await deploy("ada", Same, { code });
  // A state machine from an older copy of the package works too.
  await deploy("bob", Released, { code });
  await (await deploy("cyd", Released, RELEASED)).when.online();
  await repeat(100, () => ada.execute("sell"));
  await deploy("bob", Same, { code });
  await nodes.network("cyd").close();
  await repeat(100, () => ada.execute("sell"));
  const cyd = await deploy("cyd", Released, { ...RELEASED, code });
  await repeat(10, () => cyd.execute("sell").then(() => nodes.sleep(3_000)));
  const dan = await deploy("dan", Released, { ...RELEASED, ...restoring("other", await backUp(ada)) });
  for (const group of [cyd, dan]) deepEqual((await group.query("all")).result, { sold: 210 });
  deepEqual(nodesThatLogged(nodes, /differ|diverge/), []);
});

scenario("a voter of 0.7.0 holds an added command back", async (nodes) => {
  const create = () => ({ apply: (command: string) => command, query: () => 0 });
  const Old = release.defineClassMachine("line", create);
  const New = defineClassMachine("line", create, { addedCommands: ["leave"] });
  const deploy = deployer(nodes, 3);
  await deploy("ada", Old, RELEASED);
  await deploy("bob", Old, RELEASED);
  await (await deploy("cyd", Old, RELEASED)).execute("join");
  for (const name of ["ada", "bob"]) {
    const group = await deploy(name, New);
    await group.execute("join");
    await rejects(group.execute("leave"), { code: "command-unsupported" });
  }
  equal((await (await deploy("cyd", New)).execute("leave")).result, "leave");
});
