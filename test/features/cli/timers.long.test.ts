// `mosaik timers`, in this process, against a real node.
import { deepEqual, equal, match } from "node:assert/strict";
import { after, it } from "node:test";
import { type ApplyContext, defineMachine, Network, setTimer } from "../../../src/index.ts";
import { runMain } from "./in-process.ts";

const SECRET = "a secret of this test only";
const HOSTILE = "odd/\u001b[2J\nforged\u009b";
const service = await Network.create("shop", { secret: SECRET, listen: "127.0.0.1:0", logger: false, nodeName: "ada" });
after(() => service.close());
const machine = defineMachine("orders", {
  state: () => ({}),
  onTimer: () => "expire" as const,
  commands: {
    set: (_state, [id, inMs]: readonly [string, number], context: ApplyContext) =>
      setTimer(context, id, context.timeMs + inMs),
    expire() {
      throw new Error("a bug");
    },
  },
  queries: {},
});
const orders = service.groups.join("orders", { machine, expect: 1 });
const delays = { "order-2": 5.5 * 3_600_000, "order-1": -3.5 * 3_600_000, [HOSTILE]: 9e7, never: 8.7e15 };
await orders.executeMany(Object.entries(delays).map((set) => ({ set })));
await service.collections.join("carts", { expect: 1 }).when.online();
const variables = {
  MOSAIK_NETWORK: "shop",
  MOSAIK_BOOTSTRAP: service.status().addresses.join(),
  MOSAIK_SECRET: SECRET,
};
const timers = (...args: readonly string[]) => runMain(["timers", ...args], variables);

it("prints when each timer is due, soonest first", async () => {
  const { exitCode, stdout, stderr } = await timers("orders", "--prefix", "order-");
  match(stdout, /^ID +TIME +DUE\norder-1 +20\S+Z +overdue by 3 h\norder-2 +20\S+Z +in 5 h\n$/);
  deepEqual([exitCode, stderr], [0, ""]);
  deepEqual(await timers("orders", "--prefix", "x"), {
    exitCode: 0,
    stdout: "no timers with this prefix\n",
    stderr: "",
  });
});

it("keeps an id on one line without control characters, and prints a time that no date can hold", async () => {
  const lines = (await timers("orders")).stdout.trimEnd().split("\n");
  deepEqual([lines.length, /\p{Cc}/u.test(lines.join())], [5, false]);
  match(lines[4] ?? "", /^never +\d{16} +in \d+ d$/);
  equal(JSON.parse((await timers("orders", "--prefix", "odd", "--json")).stdout).timers[0].id, HOSTILE);
});

it("reports that the list is cut", async () => {
  const { exitCode, stderr } = await timers("orders", "--limit", "1", "--weak");
  deepEqual([exitCode, stderr], [0, "3 more timers: narrow the list with `--prefix`, or raise `--limit`\n"]);
  const { version, count, isTruncated, ...list } = JSON.parse(
    (await timers("orders", "--limit", "2", "--json")).stdout,
  );
  deepEqual([version, count, isTruncated, list.timers], [1, 4, true, (await orders.listTimers({ limit: 2 })).timers]);
});

it("has the usual exit codes", async () => {
  for (const [args, code, text] of [
    [["carts"], 1, /ada runs no state machine with `onTimer`/],
    [["missing"], 1, /no node that answered is a member/],
    [["orders", "--limit", "1001"], 2, /from 1 to 1000/],
    [["orders", "--prefix", "x".repeat(257)], 2, /at most 256 bytes, got 257/],
    [[""], 2, /GROUP is empty/],
  ] as const) {
    const { exitCode, stderr } = await timers(...args);
    match(stderr, text);
    equal(exitCode, code);
  }
  const wrong = { ...variables, MOSAIK_SECRET: "a different secret of this test" };
  equal((await runMain(["timers", "orders"], wrong)).exitCode, 3);
});
