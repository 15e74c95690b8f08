// Buffers in state machines next to the real code of 0.13.0. It needs the git history.
import { deepEqual, equal, rejects } from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { THIS_CODE } from "../../../../src/groups/index.ts";
import { defineMachine, type Group } from "../../../../src/index.ts";
import type { checkBackup } from "../../../../src/operate/restore.ts";
import { checkHistory, type recordHistory } from "../../../../src/testing/index.ts";
import { type Build, releaseWith } from "../../../compat/builds/builds.ts";
import { expectErrors, Nodes, scenario } from "../../../support/groups/nodes.ts";
import { backUp, deployer, nodesThatLogged, repeat, restoring } from "../../../support/groups/redeploy.ts";
import { FIRST_SEED } from "../../../support/seeds.ts";
import { BUFFER, BYTES, filesParts } from "./buffers-kit.ts";

type Exports = {
  defineMachine: typeof defineMachine;
  recordHistory: typeof recordHistory;
  checkBackup: typeof checkBackup;
};
const release = await releaseWith<Build & Exports>(
  "0.13.0",
  `export { defineMachine } from "./src/groups/index.ts";
   export { recordHistory } from "./src/testing/index.ts";
   export { checkBackup } from "./src/operate/restore.ts";`,
);
const [Old, New] = [release.defineMachine("shop", filesParts), defineMachine("shop", filesParts)];
type Shops = Group<typeof New>;
const SETTLE_MS = 20_000;
const code = { ...THIS_CODE, settleMs: SETTLE_MS, compareEveryMs: 1_000 };
const OLD = { create: release.createNode };
const OBSERVER = { role: { leadership: "observer" } } as const;
const NAMES = ["ada", "bob", "cyd"];

/** Stores both kinds of `Buffer`, and enough commands for a snapshot. @returns the input as its command saw it */
async function write(group: Shops): Promise<Uint8Array> {
  await group.execute({ make: "made" });
  const { result } = await group.execute({ put: ["input", BUFFER] });
  await repeat(50, () => group.execute({ isBuffer: { bytes: BYTES } }));
  return result;
}

const inputIn = async (group: Shops) => (await group.query({ get: "input" })).result;

function allowErrors(nodes: Nodes, pattern: RegExp): void {
  const errors = nodes.log.filter(({ level, message }) => level === "error" && pattern.test(message));
  expectErrors(nodes, ...errors.map(({ message }) => message));
}

scenario("before the switch, 0.13.0 serves next to this release, and reads its stores and backups", async (nodes) => {
  const deploy = deployer(nodes, 3);
  let group: Shops | undefined;
  for (const name of NAMES) group = await deploy(name, Old, OLD);
  await write(group as Shops);
  for (const name of NAMES) {
    group = await deploy(name, New, { code });
    deepEqual(await write(group), BYTES);
    await nodes.sleep(3_000);
  }
  const backup = await backUp(group as Shops);
  for (const name of NAMES) deepEqual(await inputIn(await deploy(name, Old, OLD)), BYTES);
  deepEqual(await inputIn(await deploy("dan", Old, { ...OLD, ...restoring("other", backup) })), BYTES);
  deepEqual(nodesThatLogged(nodes, /replicas differ|gave a different/), []);
});

scenario("an observer of 0.13.0 delays the switch, and one that comes later halts", async (nodes) => {
  const deploy = deployer(nodes, 1);
  await write(await deploy("ada", Old, OLD));
  const eve = await deploy("eve", Old, { ...OLD, ...OBSERVER });
  const ada = await deploy("ada", New, { code });
  await nodes.sleep(2 * SETTLE_MS);
  deepEqual([await write(ada), await inputIn(eve)], [BYTES, BYTES]);
  await nodes.network("eve").close();
  await nodes.sleep(2 * SETTLE_MS);
  deepEqual(await write(ada), BUFFER);

  const halted = { code: "machine-failed", message: /agreed on log format 3/ };
  await rejects((await deploy("fay", Old, { ...OLD, ...OBSERVER })).when.online(), halted);
  await rejects((await deploy("ada", Old, OLD)).when.online(), halted);
  deepEqual(await inputIn(await deploy("ada", New, { code })), BUFFER);
  allowErrors(nodes, halted.message);
});

scenario("a definition from a copy of 0.13.0 keeps its group at format 2", async (nodes) => {
  const deploy = deployer(nodes, 2);
  const [ada, bob] = [await deploy("ada", New, { code }), await deploy("bob", Old, { code })];
  await nodes.sleep(2 * SETTLE_MS);
  deepEqual([await write(ada), await inputIn(bob)], [BYTES, BYTES]);
});

scenario("after the switch, 0.13.0 restores a backup only if it has no Buffer", async (nodes) => {
  const deploy = deployer(nodes, 1);
  const ada = await deploy("ada", New);
  await ada.execute({ put: ["input", BYTES] });
  deepEqual(await inputIn(await deploy("bob", Old, { ...OLD, ...restoring("second", await backUp(ada)) })), BYTES);
  await write(ada);
  const cyd = await deploy("cyd", Old, { ...OLD, ...restoring("third", await backUp(ada)) });
  await rejects(cyd.when.online(), { code: "machine-failed", message: /`restore` failed/ });
  allowErrors(nodes, /./);
});

test("the CLI of 0.13.0 accepts a backup with a Buffer", async () => {
  const nodes = new Nodes(FIRST_SEED);
  const backup = await nodes.world.run(async () => {
    const ada = await deployer(nodes, 1)("ada", New);
    deepEqual(await write(ada), BUFFER);
    return backUp(ada).finally(() => nodes.closeAll());
  });
  equal((await release.checkBackup(Readable.from(backup), new AbortController().signal)).group, "shop");
});

test("a history that 0.13.0 recorded accepts the same build", () => {
  let count = 0;
  const commands = () => [{ make: "made" }, { put: ["input", BUFFER] }, { isBuffer: { bytes: BUFFER } }][count++ % 3];
  const queries = () => ({ get: "made" });
  checkHistory(New, release.recordHistory(Old, { runs: 12, commands: commands as never, queries }));
});
