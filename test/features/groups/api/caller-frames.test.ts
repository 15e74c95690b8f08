import { deepEqual, equal, match } from "node:assert/strict";
import type { MosaikError } from "../../../../src/env/index.ts";
import { type Counters, scenario } from "../../../support/groups/nodes.ts";

async function expectFrame(code: string, call: () => Promise<unknown>): Promise<void> {
  async function handleRequest(): Promise<void> {
    await call();
  }
  const error = (await handleRequest().catch((cause: unknown) => cause)) as MosaikError;
  equal(error.code, code);
  match(String(error.stack), /handleRequest/);
}

scenario("an error of a command or a query has its caller's stack frame", async (nodes) => {
  const [ada] = (await nodes.online(["ada", "bob", "cyd"])) as [Counters];
  await expectFrame("command-rejected", () => ada.execute({ add: 666 }));
  await expectFrame("command-rejected", () => ada.executeMany([{ add: 1 }, { add: 666 }]));
  await expectFrame("not-encodable", () => ada.execute({ note: Symbol() as never }));
  await expectFrame("group-offline", () => ada.query("value", { consistency: { atLeast: 99 } }));
  nodes.cut(["ada"], ["bob", "cyd"]);
  await expectFrame("outcome-unknown", () => ada.execute({ add: 1 }));
  await expectFrame("group-offline", () => ada.query("value"));
  nodes.heal();
});

scenario("calls settle in their order, whether they fail or succeed", async (nodes) => {
  const [ada] = (await nodes.online(["ada"])) as [Counters];
  const amounts = [1, 666, 2, 666, 666, 3];
  const settled: number[] = [];
  await Promise.allSettled(amounts.map((add) => ada.execute({ add }).finally(() => settled.push(add))));
  deepEqual(settled, amounts);
});
