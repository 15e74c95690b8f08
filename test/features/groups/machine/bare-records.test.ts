// Objects without a prototype in a state.
import { deepEqual, equal, rejects } from "node:assert/strict";
import { test } from "node:test";
import { defineMachine, THIS_CODE } from "../../../../src/groups/index.ts";
import { checkHistory, checkMachine, recordHistory } from "../../../../src/testing/index.ts";
import { scenario } from "../../../support/groups/nodes.ts";
import { backUp, deployer, nodesThatLogged, repeat, restoring } from "../../../support/groups/redeploy.ts";
import { bare, Words, wordsParts } from "./words-kit.ts";

const INHERITED = ["constructor", "__proto__", "toString"];

scenario("a member that has restarted, caught up or restored a backup counts every word alike", async (nodes) => {
  const deploy = deployer(nodes, 2);
  const code = { ...THIS_CODE, compareEveryMs: 2_000 };
  const ada = await deploy("ada", Words, { code });
  await (await deploy("bob", Words, { code })).when.online();
  for (const count of ["__proto__", "elevenchars", "8letters"]) await ada.execute({ count });
  await ada.execute({ keep: bare({ a: 1 }) });
  await repeat(50, () => ada.execute({ count: "tea" }));
  const restored = await deploy("dan", Words, restoring("other", await backUp(ada)));
  const bob = await deploy("bob", Words, { code });
  const cyd = await deploy("cyd", Words, { code, role: { leadership: "observer" } });
  for (const group of [bob, restored]) {
    const results = (await group.executeMany(INHERITED.map((count) => ({ count })))).result;
    deepEqual(results.flat(), [1, 1, 2, 2, 1, 1]);
  }
  await nodes.sleep(5_000);
  const { result } = await ada.query("all");
  deepEqual(result.inputs, [{ a: 1 }], "an input has a prototype, even on the member that sent it");
  for (const group of [bob, cyd, restored]) deepEqual((await group.query("all")).result, result);
  deepEqual(nodesThatLogged(nodes, /replicas differ|diverge/), []);
});

scenario("the rebuild after a failed command keeps them", async (nodes) => {
  const ada = await deployer(nodes, 1)("ada", Words);
  await repeat(30, () => ada.execute({ count: "elevenchars" }));
  await repeat(3, () => rejects(ada.execute({ fail: "__proto__" }), { code: "command-failed" }));
  deepEqual((await ada.execute({ count: "constructor" })).result, [1, 1]);
  deepEqual((await ada.execute({ count: "__proto__" })).result, [1, 1]);
});

scenario("a migration gets them, and a new field leaves the root without a prototype", async (nodes) => {
  const deploy = deployer(nodes, 1);
  const ada = await deploy("ada", Words);
  await repeat(30, () => ada.execute({ count: "tea" }));
  const seen: unknown[] = [];
  const Next = defineMachine("words", {
    ...wordsParts,
    state: () => bare({ ...wordsParts.state(), added: 0 }),
    version: 2,
    migrations: { 2: (state) => void seen.push(Object.getPrototypeOf(state.counts)) },
  });
  const { result } = await (await deploy("ada", Next)).query("all");
  deepEqual([seen[0], Reflect.get(result, "added"), result.counts], [null, 0, bare({ tea: 30 })]);
  equal(Object.getPrototypeOf(result), null);
});

test("`checkMachine` and `checkHistory` accept them", () => {
  const words = ["tea", ...INHERITED];
  const options = {
    runs: 60,
    commands: (random: () => number) => ({ count: words[Math.floor(random() * words.length)] as string }),
    queries: () => "all" as const,
  };
  checkMachine(Words, options);
  const { queries: _, ...withoutQueries } = options;
  checkHistory(Words, recordHistory(Words, withoutQueries));
});
