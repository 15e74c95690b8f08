// A rejection is an ordinary result, so it must not pay for stack traces that no caller reads.
import { deepEqual, doesNotMatch, equal, match, rejects } from "node:assert/strict";
import {
  command,
  defineClassMachine,
  defineMachine,
  defineQueue,
  type MosaikError,
  Rejection,
} from "../../../../src/index.ts";
import { simulatedGateway } from "../../../support/gateway.ts";
import { scenario } from "../../../support/groups/nodes.ts";
import { openTestedClient } from "../../client/built.ts";
import { token } from "../../client/setup.ts";

class SoldOut extends Rejection {}

const thrown: Rejection[] = [];

function soldOut(): Rejection {
  thrown.push(new SoldOut("sold-out", { left: 0 }));
  return thrown.at(-1) as Rejection;
}

function reject(): never {
  throw soldOut();
}

const never = {
  "~standard": { version: 1, vendor: "test", validate: () => ({ issues: [{ message: "invalid" }] }) },
} as const;
const Sale = defineMachine("sale", {
  state: () => ({ sold: 0 }),
  commands: {
    buy: reject,
    check: command(never, () => {}),
    buyTooLate(state) {
      state.sold++;
      reject();
    },
    crash() {
      throw new Error("a bug");
    },
  },
  queries: { price: reject },
  idempotency: { keepMs: 60_000 },
});
const Batches = defineClassMachine(
  "batches",
  () => ({ apply: (_: number) => reject(), applyBatch: (all: readonly number[]) => all.map(soldOut), query: reject }),
  { commands: "unnamed", batchAcrossCalls: true },
);

async function handleRequest(call: () => Promise<unknown>): Promise<void> {
  await call();
}

async function countFormatted(run: () => Promise<unknown>): Promise<number> {
  const { prepareStackTrace } = Error;
  let formatted = 0;
  Error.prepareStackTrace = (error, frames) => {
    formatted++;
    return [error, ...frames].join("\n    at ");
  };
  try {
    await run();
    return formatted;
  } finally {
    Error.prepareStackTrace = prepareStackTrace;
  }
}

/** Makes the call three times at once, and checks that no stack is formatted until the caller reads one. */
async function expectCheap(code: string, call: () => Promise<unknown>): Promise<void> {
  const { stackTraceLimit } = Error;
  const errors: MosaikError[] = [];
  const keep = (error: MosaikError): number => errors.push(error);
  equal(await countFormatted(() => Promise.all([1, 2, 3].map(() => handleRequest(call).catch(keep)))), 0);
  equal(await countFormatted(async () => errors.map(({ stack }) => stack)), 3);
  for (const error of errors)
    match(String(error.stack), new RegExp(`^MosaikError: .*\\(${code}\\)\n[^]*handleRequest`));
  equal(Error.stackTraceLimit, stackTraceLimit);
  for (const rejection of thrown.splice(0)) doesNotMatch(String(rejection.stack), /\n/);
}

scenario("a rejected call formats no stack trace, and its error still leads to the caller", async (nodes) => {
  thrown.length = 0;
  const networks = [await nodes.start("ada"), await nodes.start("bob"), await nodes.start("cyd")];
  const sales = networks.map(({ groups }) => groups.join("sale", { machine: Sale, expect: 3 }));
  const batches = networks.map(({ groups }) => groups.join("batches", { machine: Batches, expect: 3 }));
  await Promise.all([...sales, ...batches].map((group) => group.when.online()));
  for (const [at, sale] of sales.entries()) {
    await expectCheap("command-rejected", () => sale.execute("buy"));
    await expectCheap("command-rejected", () => sale.executeMany(["buy", "buy"]));
    await expectCheap("command-rejected", () => sale.execute("buy", { idempotencyKey: `key-${at}` }));
    await expectCheap("schema-rejected", () => sale.execute({ check: 1 } as never));
    await expectCheap("query-rejected", () => sale.query("price"));
    await expectCheap("query-rejected", () => sale.query("price", { consistency: "weak" }));
    // A repeat with a rejected input is looked up instead of sent.
    await expectCheap("schema-rejected", () => sale.execute({ check: 1 } as never, { idempotencyKey: "other" }));
  }
  for (const group of batches) {
    await expectCheap("command-rejected", () => group.execute(1));
    await expectCheap("command-rejected", () => group.executeMany([1, 2]));
  }
});

scenario("`outcomeOf` reports a rejection with its caller's stack frame", async (nodes) => {
  const networks = [await nodes.start("ada"), await nodes.start("bob")];
  const [sale] = networks.map(({ groups }) => groups.join("sale", { machine: Sale, expect: 2 }));
  await rejects(async () => sale?.execute("buy"), { code: "command-rejected" });
  nodes.slownessUs = 200_000;
  const unknown = await sale?.execute("buy", { timeoutMs: 1 }).catch((error: unknown) => error);
  const { receipt } = (unknown as MosaikError<"outcome-unknown">).details;
  await rejects(
    handleRequest(async () => await sale?.outcomeOf(receipt)),
    { code: "command-rejected", stack: /handleRequest/ },
  );
});

scenario("the mistakes of a command can still be located", async (nodes) => {
  const sale = (await nodes.start("ada")).groups.join("sale", { machine: Sale, expect: 1 });
  const causeOf = async (name: "buyTooLate" | "crash"): Promise<Error> => {
    const error = (await sale.execute(name).catch((cause: unknown) => cause)) as MosaikError;
    deepEqual([error.code, error.outcome], ["command-failed", "not-applied"]);
    return error.cause as Error;
  };
  match((await causeOf("buyTooLate")).message, /`buyTooLate` changed state\.sold before it threw a `Rejection`/);
  match(String((await causeOf("crash")).stack), /a bug\n +at .*crash/);
});

scenario("a rejection passes through a gateway without a formatted stack trace", async (nodes) => {
  const network = await nodes.start("ada");
  const group = network.collections.join("shop", { expect: 1 });
  const sale = network.groups.join("sale", { machine: Sale, expect: 1 });
  await Promise.all([group.when.online(), sale.when.online()]);
  const { fetch, close } = simulatedGateway({ group, collections: [], machines: [sale], token });
  const env = { ...nodes.world.env("client"), warn: () => {} };
  const client = openTestedClient(env, "http://127.0.0.1", { token, fetch });
  const remote = client.machine<typeof Sale>("sale");
  // Node formats a stack of its own when it reads its first web stream.
  await rejects(remote.execute("buy"), { code: "command-rejected" });
  const formatted = await countFormatted(async () => {
    await rejects(remote.execute("buy"), { code: "command-rejected" });
    await rejects(remote.execute("buy", { idempotencyKey: "a" }), { code: "command-rejected" });
    await rejects(remote.execute({ check: 1 } as never), { code: "schema-rejected" });
    await rejects(remote.query("price"), { code: "query-rejected" });
  });
  equal(formatted, 0);
  await client.close();
  await close();
});

scenario("a `Rejection` in a job's handler has its stack trace", async (nodes) => {
  const group = (await nodes.start("ada")).collections.join("shop", { expect: 1 });
  const orders = group.collection(defineQueue<number>("orders"));
  thrown.length = 0;
  orders.work(reject);
  await orders.add(1);
  await nodes.within(
    5_000,
    nodes.until(() => thrown.length > 0),
  );
  match(String(thrown.pop()?.stack), /\n +at soldOut/);
});
