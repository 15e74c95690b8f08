// `mosaik jobs list` with a filter, `pause` and `resume`.
import { deepEqual, doesNotMatch, equal, match } from "node:assert/strict";
import { after, describe, it } from "node:test";
import { defineMachine, defineQueue, deliverJobs, type EmitOptions, emit, Network } from "../../../src/index.ts";
import { runMain } from "./in-process.ts";

const SECRET = "a secret of this test only";
const service = await Network.create("shop", { secret: SECRET, listen: "127.0.0.1:0", logger: false, expect: 1 });
after(() => service.close());
const Payments = defineQueue<string>("payments");
const machine = defineMachine("orders", {
  emits: [Payments],
  state: () => ({}),
  commands: { charge: (_, options: EmitOptions, context) => emit(context, Payments, "charge", options) },
});
const orders = service.groups.join("orders", { machine });
const group = service.collections.join("shop");
const payments = group.collection(Payments);
deliverJobs(orders, group, Payments);
await service.when.ready();
const variables = {
  MOSAIK_NETWORK: "shop",
  MOSAIK_BOOTSTRAP: service.status().addresses.join(),
  MOSAIK_SECRET: SECRET,
};

const mosaik = (...args: readonly string[]) => runMain(["jobs", ...args], variables);
const json = async (...args: readonly string[]) => JSON.parse((await mosaik(...args, "--json")).stdout);
const find = async (...args: readonly string[]): Promise<readonly string[]> =>
  (await json("list", "shop/payments", ...args)).jobs.map(({ id }: { id: string }) => id);
const keyOf = (id: string) => payments.get(id)?.idempotencyKey as string;

const LIKE_A_HASH = "ab".repeat(16);
const ODD = "\u001b[2J\u202e\n:é";
await payments.addMany(Array.from({ length: 2_500 }, (_, at) => ({ id: `other-${at}`, value: "other" })));
await orders.execute({ charge: { id: "first", key: "pizza", idempotencyKey: "charge/pizza" } });
await orders.execute({ charge: { id: "second", key: "pizza", idempotencyKey: "charge/pizza", delayMs: 3_600_000 } });
await orders.execute({ charge: { id: "hex", idempotencyKey: LIKE_A_HASH } });
await orders.execute({ charge: { id: ODD, key: ODD, idempotencyKey: ODD } });
await orders.execute({ charge: { id: "unnamed" } });
await group.when.matches(() => payments.get("unnamed") !== undefined);
await payments.add("receipt", { id: "added", key: "pizza" });
await payments.cancel("first");

describe("mosaik jobs list", () => {
  it("finds jobs by their key in all states, or in one", async () => {
    deepEqual(await find("--key", "pizza"), ["added", "second", "first"]);
    deepEqual(await find("--key", "pizza", "--state", "cancelled"), ["first"]);
    deepEqual(await find("--key", "added"), []);
  });

  it("finds emitted jobs by the exact name, and any job by its hash", async () => {
    deepEqual(await find("--idempotency-key", "charge/pizza"), ["second", "first"]);
    deepEqual(await find("--idempotency-key", "charge/"), []);
    deepEqual(await find("--idempotency-key", LIKE_A_HASH), ["hex"]);
    deepEqual(await find("--idempotency-key", keyOf("first").toUpperCase()), ["second", "first"]);
    for (const id of ["unnamed", "added"]) deepEqual(await find("--idempotency-key", keyOf(id)), [id]);
    deepEqual(await find("--idempotency-key", keyOf("unnamed"), "--key", "pizza"), []);
  });

  it("says when it has cut the matches, and when there are none", async () => {
    const args = ["list", "shop/payments", "--key", "pizza", "--limit", "2"];
    equal((await mosaik(...args)).stderr, "1 more job: pass `--offset 2`\n");
    const [first, last] = [await json(...args), await json(...args, "--offset", "2")];
    deepEqual([first.matched, first.nextOffset, last.nextOffset], [3, 2, undefined]);
    deepEqual([last.jobs.length, last.jobs[0].idempotencyKey], [1, keyOf("first")]);
    const none = await mosaik("list", "shop/payments", "--key", "soup");
    deepEqual([none.exitCode, /^no job matches/m.test(none.stdout)], [0, true]);
  });

  it("prints control characters as text", async () => {
    const { stdout } = await mosaik("list", "shop/payments", "--key", ODD, "--idempotency-key", ODD);
    match(stdout, /^\\u001b\[2J\\u202e\\n:é +waiting/m);
    doesNotMatch(stdout, /[^\P{C}\n]/u);
  });

  it("rejects a filter that is empty, too long, or given to a different action", async () => {
    for (const args of [
      ["list", "shop/payments", "--key", ""],
      ["list", "shop/payments", "--idempotency-key", "x".repeat(1_025)],
      ["delete", "shop/payments", "--failed", "--key", "pizza"],
      ["pause", "shop/payments", "--key", "pizza"],
      ["pause", "shop/payments", "first"],
    ])
      equal((await mosaik(...args)).exitCode, 2, args.join(" "));
    deepEqual(await find("--key", "k".repeat(1_024), "--idempotency-key", "x".repeat(1_024)), []);
  });
});

it("mosaik jobs show prints the idempotency key", async () => {
  match((await mosaik("show", "shop/payments", "first")).stdout, new RegExp(`^idempotency +${keyOf("first")}$`, "m"));
  equal((await json("show", "shop/payments", "added")).idempotencyKey, keyOf("added"));
});

describe("mosaik jobs pause and resume", () => {
  it("change the queue, and succeed again when repeated", async () => {
    const run = async (action: string) => {
      const { exitCode, stdout } = await mosaik(action, "shop/payments");
      return [exitCode, stdout, payments.isPaused];
    };
    deepEqual(await run("pause"), [0, "paused `shop/payments`\n", true]);
    deepEqual(await run("pause"), [0, "`shop/payments` is already paused\n", true]);
    deepEqual(await json("resume", "shop/payments"), { version: 1, changed: 1, isPaused: false, running: 0 });
    deepEqual(await run("resume"), [0, "`shop/payments` is not paused\n", false]);
  });

  it("reject a misspelled queue", async () => {
    const { exitCode, stderr } = await mosaik("pause", "shop/paymnets");
    deepEqual([exitCode, /is empty or does not exist/.test(stderr)], [1, true]);
  });

  it("need the write role, unlike a search", async () => {
    const options = { secret: SECRET, listen: "127.0.0.1:0", logger: false, expect: 1, tags: ["writer"] } as const;
    await using bank = await Network.create("bank", options);
    const queue = bank.collections.join("bank", { require: { write: { tags: ["writer"] } } }).collection(Payments);
    await queue.add("charge", { key: "pizza" });
    const reader = { ...variables, MOSAIK_NETWORK: "bank", MOSAIK_BOOTSTRAP: bank.status().addresses.join() };
    const denied = await runMain(["jobs", "pause", "bank/payments", "--json"], reader);
    deepEqual([denied.exitCode, JSON.parse(denied.stdout).error.code, queue.isPaused], [1, "not-allowed", false]);
    const found = await runMain(["jobs", "list", "bank/payments", "--key", "pizza", "--json"], reader);
    equal(JSON.parse(found.stdout).matched, 1);
    const allowed = await runMain(["jobs", "pause", "bank/payments"], { ...reader, MOSAIK_TAGS: "writer" });
    deepEqual([allowed.exitCode, queue.isPaused], [0, true]);
  });
});
