// Idempotency keys outlast deploys, and go with their effects into backups.
import { deepEqual, equal, rejects, throws } from "node:assert/strict";
import { it } from "node:test";
import { z } from "zod";
import { command, defineMachine } from "../../../../src/index.ts";
import { checkHistory, recordHistory } from "../../../../src/testing/index.ts";
import { expectErrors, scenario } from "../../../support/groups/nodes.ts";
import { expectProblem } from "../../../support/groups/problem-kit.ts";
import { collect } from "../../sqlite/backup-kit.ts";
import { NAMES, serviceOf } from "../outbox-kit.ts";
import { countOf, HOUR_MS, pay, type Till, till, tillsOf } from "./keys-kit.ts";

const WITHOUT = { idempotency: undefined };

scenario("in the deploy that adds `idempotency`, keyed calls fail until every member has it", async (nodes) => {
  const { start, deploy } = tillsOf(nodes, 3);
  for (const name of ["cyd", "bob"]) await start(name, WITHOUT);
  await (await deploy("ada", WITHOUT)).execute({ pay: { cents: 1 } });
  const [ada, bob] = [await deploy("ada", { version: 2 }), await deploy("bob", { version: 2 })];
  await rejects(pay(ada, "a"), { code: "command-unsupported", outcome: "not-applied" });
  equal((await bob.execute({ pay: { cents: 1 } })).result.number, 2);
  const cyd = await start("cyd", { version: 2 });
  deepEqual([await pay(cyd, "a"), await pay(ada, "a"), await countOf(bob)], [3, 3, 3]);
});

for (const version of [1, 2])
  scenario(`keys outlast a rolling deploy of version ${version} that changes a result`, async (nodes) => {
    const { start, deploy } = tillsOf(nodes, 3);
    for (const name of ["cyd", "bob"]) await start(name);
    const first = await deploy("ada");
    await pay(first, "snapshot");
    await first.compact();
    await pay(first, "log");
    for (const name of NAMES) {
      const group = await deploy(name, { version, currency: "USD" });
      deepEqual([await pay(group, "snapshot"), await pay(group, "log"), await countOf(group)], [1, 2, 2]);
    }
    await nodes.sleep(10_000);
    for (const name of NAMES) deepEqual(nodes.network(name).status().problems, []);
  });

scenario(
  "while a voter lacks an input field, a new key with that field fails, but a repeat is answered",
  async (nodes) => {
    const build = (input: z.ZodType<object>) =>
      defineMachine("shop", {
        idempotency: { keepMs: HOUR_MS },
        state: () => ({ count: 0 }),
        commands: { pay: command(input, (state) => ({ number: ++state.count })) },
      });
    const { startAll, deploy } = serviceOf(nodes, 3);
    const ada = (await startAll(build(z.object({ cents: z.number().optional() })))) as unknown as Till;
    await pay(ada, "a");
    await deploy("cyd", build(z.object({})));
    await rejects(pay(ada, "b"), { code: "command-unsupported", outcome: "not-applied", message: /cents/ });
    equal(await pay(ada, "a"), 1);
  },
);

scenario("a forgotten `version` and a removed `idempotency` are named, and a rollback undoes both", async (nodes) => {
  const { start, deploy } = tillsOf(nodes, 1);
  await (await deploy("ada", WITHOUT)).execute("open");
  await start("ada");
  await expectProblem(nodes, "ada", "ended", /increase `version`, because .*`idempotency` .*is new/);
  await pay(await deploy("ada", { version: 2 }), "a");
  await start("ada", { ...WITHOUT, version: 3 });
  await expectProblem(nodes, "ada", "ended", /this build has no `idempotency`: keep it/);
  equal(await pay(await deploy("ada", { version: 2 }), "a"), 1);
  const errors = nodes.log.filter(({ level, message }) => level === "error" && /`idempotency`/.test(message));
  expectErrors(nodes, ...errors.map(({ message }) => message));
});

scenario("a restore keeps the keys of its backup, and forgets later ones with their effects", async (nodes) => {
  const group = await tillsOf(nodes, 1).deploy("ada");
  await pay(group, "before");
  const chunks = await collect(group.export());
  await pay(group, "after");
  const network = await nodes.start("new", { bootstrap: [] });
  const restored = network.groups.join("copy", { machine: till(), expect: 1, from: chunks });
  deepEqual([await pay(restored, "before"), await countOf(restored), await pay(restored, "after")], [1, 1, 2]);
});

it("`checkHistory` accepts `idempotency` only with a new `version`, and never its removal", () => {
  const commands = () => ({ pay: { cents: 1 } });
  const [before, after] = [
    recordHistory(till(WITHOUT), { commands, runs: 3 }),
    recordHistory(till(), { commands, runs: 3 }),
  ];
  checkHistory(till(), after);
  checkHistory(till({ version: 2 }), before);
  throws(() => checkHistory(till(), before), /increase `version`/);
  throws(() => checkHistory(till({ ...WITHOUT, version: 2 }), after), /no `idempotency`: keep it/);
});
