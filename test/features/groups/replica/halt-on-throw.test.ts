import { deepEqual, equal, match, rejects, throws } from "node:assert/strict";
import { test } from "node:test";
import { type ApplyContext, type ClassMachineOptions, defineClassMachine, Rejection } from "../../../../src/index.ts";
import { expectErrors, scenario } from "../../../support/groups/nodes.ts";
import { deployer } from "../../../support/groups/redeploy.ts";

const HALTED = "the state machine failed. This member still stores the log and votes, but cannot serve requests";
const NAMES = ["ada", "bob", "cyd"];

interface Build extends Omit<ClassMachineOptions<number>, "commands"> {
  readonly isFixed?: boolean;
  readonly hasBatches?: boolean;
  readonly onApply?: () => void;
}

/** @param seen - gets each amount that any instance is given, as an outside database would */
function ledger(seen: number[], { isFixed, hasBatches, onApply, ...options }: Build = {}) {
  const apply = (amount: number, _: ApplyContext): void => {
    onApply?.();
    if (amount === 0) throw new Rejection("empty");
    seen.push(amount);
    if (amount < 0 && !isFixed) throw new Error("a bug");
  };
  const applyBatch = (amounts: readonly number[], context: ApplyContext) =>
    amounts.map((amount) => apply(amount, context));
  const create = () => ({ apply, query: (_: null) => seen, ...(hasBatches && { applyBatch }) });
  return defineClassMachine("ledger", create, { commands: "unnamed", onThrow: "halt", ...options });
}

for (const [path, build] of Object.entries<Build>({
  "`apply`": {},
  "a watched `apply`": {},
  "`applyBatch`": { hasBatches: true },
  "a shared batch": { hasBatches: true, batchAcrossCalls: true },
})) {
  scenario(`a throw in ${path} halts every member, and a fixed build resumes`, async (nodes) => {
    const deploy = deployer(nodes, 3);
    const seen = NAMES.map((): number[] => []);
    const groups = [];
    for (const [at, name] of NAMES.entries()) groups.push(await deploy(name, ledger(seen[at] as number[], build)));
    const ada = groups[0] as (typeof groups)[number];
    if (path.includes("watched")) ada.watch();
    await ada.execute(1);
    await rejects(ada.execute(0), { code: "command-rejected" });
    const calls = [ada.executeMany([2, -1, 3]), ada.execute(4)];
    await Promise.all(calls.map((call) => rejects(call, { code: "machine-failed", outcome: "unknown" })));
    await nodes.sleep(3_000);
    const { term } = ada;
    await nodes.sleep(5_000);
    equal(ada.term, term, "halted members do not keep passing leadership around");
    for (const group of groups) await rejects(group.query(null), { code: "machine-failed" });
    deepEqual(seen, new Array(3).fill([1, 2, -1]));

    for (const name of NAMES) {
      const fixed = await deploy(name, ledger([], { ...build, isFixed: true, batchAcrossCalls: false }));
      await nodes.network(name).when.ready({ timeoutMs: 30_000 });
      deepEqual((await fixed.query(null)).result, [1, 2, -1, 3, 4]);
    }
    expectErrors(nodes, HALTED, HALTED, HALTED);
  });
}

scenario("a failure that the log already records stays skipped", async (nodes) => {
  const deploy = deployer(nodes, 1);
  const before = await deploy("ada", ledger([], { onThrow: "skip" }));
  await rejects(before.executeMany([1, -1, 2]), { code: "command-failed" });
  nodes.log.length = 0;
  deepEqual((await (await deploy("ada", ledger([]))).query(null)).result, [1, 2]);
});

scenario("a shared batch that reads the time is not replayed twice", async (nodes) => {
  const deploy = deployer(nodes, 1);
  const build = { hasBatches: true, batchAcrossCalls: true, onApply: () => void Date.now() };
  const first = await deploy("ada", ledger([], build));
  for (const amount of [1, 2, 3]) await Promise.all([first.execute(amount), nodes.sleep(10)]);
  deepEqual((await (await deploy("ada", ledger([], build))).query(null)).result, [1, 2, 3]);
});

for (const [mistake, second, onApply, advice] of [
  ["throws a `Rejection`", 0, () => {}, /must return a `Rejection`/],
  ["calls `Math.random`", 2, () => void Math.random(), /`random` from the context/],
] as const) {
  scenario(`a shared batch that ${mistake} halts the member with advice`, async (nodes) => {
    const seen: number[] = [];
    const group = await deployer(nodes, 1)("ada", ledger(seen, { hasBatches: true, batchAcrossCalls: true, onApply }));
    const [first] = await Promise.allSettled([group.execute(1), group.execute(second)]);
    match(String((first as PromiseRejectedResult).reason.cause), advice);
    equal(seen.lastIndexOf(1), 0);
    expectErrors(nodes, HALTED);
  });
}

test("rejects an unknown value of `onThrow`", () => {
  throws(() => ledger([], { onThrow: "stop" as never }), /onThrow.*must be "skip" or "halt"/);
});
