// Objects without a prototype, next to 0.9.0. It needs the git history.
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { type defineMachine, THIS_CODE } from "../../../../src/groups/index.ts";
import * as testing from "../../../../src/testing/index.ts";
import { type Build, releaseWith } from "../../../compat/builds/builds.ts";
import { scenario } from "../../../support/groups/nodes.ts";
import { backUp, deployer, nodesThatLogged, repeat, restoring } from "../../../support/groups/redeploy.ts";
import { reporters } from "../bookings-kit.ts";
import { Words, wordsParts } from "./words-kit.ts";

const release = await releaseWith<Build & typeof testing & { defineMachine: typeof defineMachine }>(
  "0.9.0",
  'export { defineMachine } from "./src/groups/index.ts"; export { checkHistory, recordHistory } from "./src/testing/index.ts";',
);
const Released = release.defineMachine("words", wordsParts);
const code = { ...THIS_CODE, compareEveryMs: 2_000 };
const BUILDS = {
  "0.9.0": [Released, { code, create: release.createNode }],
  today: [Words, { code }],
} as const;

for (const [first, second] of [
  ["0.9.0", "today"],
  ["today", "0.9.0"],
] as const) {
  scenario(`${second} reads the snapshots and backups of ${first}, and neither reports a difference`, async (nodes) => {
    const deploy = deployer(nodes, 3);
    const [[Writer, writing], [Reader, reading]] = [BUILDS[first], BUILDS[second]];
    await deploy("bob", Writer, writing);
    await deploy("cyd", Writer, writing);
    const ada = await deploy("ada", Writer, writing);
    await ada.executeMany(Array.from({ length: 400 }, (_, at) => ({ count: `word ${at}` })));
    await repeat(50, () => ada.execute({ count: "tea" }));
    await nodes.sleep(3_000);
    const readers = [
      await deploy("cyd", Reader, reading),
      await deploy("eve", Reader, { ...reading, role: { leadership: "observer" } }),
    ];
    await repeat(5, () => ada.execute({ count: "tea" }).then(() => nodes.sleep(3_000)));
    readers.push(await deploy("dan", Reader, { ...reading, ...restoring("other", await backUp(ada)) }));
    const expected = structuredClone((await ada.query("all")).result);
    for (const group of readers) deepEqual(structuredClone((await group.query("all")).result), expected);
    deepEqual([nodesThatLogged(nodes, /replicas differ|diverge/), reporters(nodes)], [[], []]);
  });
}

scenario("0.9.0 keeps the field `__proto__` under its alias", async (nodes) => {
  const deploy = deployer(nodes, 1);
  const ada = await deploy("ada", Words);
  await ada.execute({ count: "__proto__" });
  const old = await deploy("dan", Released, { create: release.createNode, ...restoring("other", await backUp(ada)) });
  equal((await old.query("all")).result.counts["__proto___"], 1);
});

test("each build passes the other's recording", () => {
  const options = {
    commands: (random: () => number) => ({ count: "x".repeat(1 + Math.floor(random() * 20)) }),
    queries: () => "all" as const,
  };
  testing.checkHistory(Words, release.recordHistory(Released, options));
  release.checkHistory(Released, testing.recordHistory(Words, options));
});
