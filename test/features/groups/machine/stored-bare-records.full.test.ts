// Objects without a prototype, as 0.9.0 has stored them. It needs the git history.
import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { type defineMachine, THIS_CODE } from "../../../../src/groups/index.ts";
import { checkHistory, type recordHistory } from "../../../../src/testing/index.ts";
import { type Build, releaseWith } from "../../../compat/builds/builds.ts";
import { scenario } from "../../../support/groups/nodes.ts";
import { backUp, deployer, nodesThatLogged, repeat, restoring } from "../../../support/groups/redeploy.ts";
import { reporters } from "../bookings-kit.ts";
import { Words, wordsParts } from "./words-kit.ts";

const release = await releaseWith<Build & { defineMachine: typeof defineMachine; recordHistory: typeof recordHistory }>(
  "0.9.0",
  'export { defineMachine } from "./src/groups/index.ts"; export { recordHistory } from "./src/testing/index.ts";',
);
const Released = release.defineMachine("words", wordsParts);
const code = { ...THIS_CODE, compareEveryMs: 2_000 };
const OLD = { code, create: release.createNode };

scenario("the snapshots and backups of 0.9.0 are read, and no member reports a difference", async (nodes) => {
  const deploy = deployer(nodes, 3);
  for (const name of ["bob", "cyd"]) await deploy(name, Released, OLD);
  const old = await deploy("ada", Released, OLD);
  await old.executeMany(Array.from({ length: 400 }, (_, at) => ({ count: `word ${at}` })));
  await repeat(50, () => old.execute({ count: "tea" }));
  await nodes.sleep(3_000);
  const [expected, backup] = [structuredClone((await old.query("all")).result), await backUp(old)];
  await Promise.all(["ada", "bob", "cyd"].map((name) => nodes.network(name).close()));

  const ada = await deploy("ada", Words, { code });
  const readers = [
    ada,
    await deploy("bob", Words, { code }),
    await deploy("cyd", Words, { code }),
    await deploy("eve", Words, { code, role: { leadership: "observer" } }),
    await deploy("dan", Words, { code, ...restoring("other", backup) }),
  ];
  for (const group of readers) deepEqual(structuredClone((await group.query("all")).result), expected);
  await repeat(5, () => ada.execute({ count: "tea" }).then(() => nodes.sleep(3_000)));
  deepEqual([nodesThatLogged(nodes, /replicas differ|diverge/), reporters(nodes)], [[], []]);
});

test("a history that 0.9.0 recorded accepts the same build", () => {
  const commands = (random: () => number) => ({ count: "x".repeat(1 + Math.floor(random() * 20)) });
  checkHistory(Words, release.recordHistory(Released, { commands, queries: () => "all" as const }));
});
