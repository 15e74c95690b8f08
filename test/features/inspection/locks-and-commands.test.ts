import { deepEqual, doesNotMatch, equal, match } from "node:assert/strict";
import { defineMachine } from "../../../src/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { startShop, statusCommand } from "./status-kit.ts";

scenario("the status lists the commands that a group has used, and no internal names", async (nodes) => {
  const { ada, bob } = await startShop(nodes);
  const status = statusCommand(nodes);
  doesNotMatch((await status()).text, /COMMANDS/);
  await ada.orders.execute("refund");
  await ada.orders.execute("place");
  await ada.locks.acquire("tea");
  await nodes.sleep(1_000);
  const { json, text } = await status();
  for (const groups of [bob.network.status().groups, json.groups]) {
    deepEqual(
      groups.map(({ name, requiredCommands }) => [name, requiredCommands]),
      [
        ["orders", ["place", "refund"]],
        ["shop", []],
      ],
    );
    equal(groups[0]?.version, 1);
  }
  match(text, /VERSION +TIMERS +REQUIRED COMMANDS\norders .* 1 +0 +place, refund$/m);
  doesNotMatch(text, /LOCK/);
});

scenario(
  "a long list of commands is cut in the text, and complete in JSON",
  async (nodes) => {
    const { ada } = await startShop(nodes);
    const names = Array.from({ length: 25 }, (_, at) => `step${at + 10}`);
    const commands = Object.fromEntries(names.map((name) => [name, () => 0]));
    const machine = defineMachine("steps", { state: () => ({}), commands });
    const steps = ada.network.groups.join("steps", { machine, expect: 1 });
    for (const name of names) await steps.execute(name as never);
    const { json, text } = await statusCommand(nodes)();
    match(text, /step28, step29 and 5 more$/m);
    deepEqual(json.groups.at(-1)?.requiredCommands, names);
  },
  [1],
);

scenario("the status shows locks with waiters, with their keys as text", async (nodes) => {
  const { ada, bob, waitFor } = await startShop(nodes);
  await ada.locks.acquire("uncontended");
  await bob.locks.acquire("tea");
  await nodes.sleep(180_000);
  const hostile = "\u001b[2J\nok";
  await ada.locks.acquire(hostile);
  waitFor("tea", 3);
  waitFor(hostile, 1);
  await nodes.sleep(1_000);
  const { text } = await statusCommand(nodes)();
  match(text, /^LOCK +KEY +HOLDER +HELD AT LEAST +WAITING\nshop\/stock +tea +bob +[23] min +3\n/m);
  match(text, /^shop\/stock +\S+\[2J\\nok +ada +[01] s +1\n\n/m);
  deepEqual([text.includes("\u001b"), text.includes("uncontended")], [false, false]);
});

scenario(
  "the table of locks counts the waiters that it leaves out, even if the nodes cut their lists",
  async (nodes) => {
    const { ada, waitFor } = await startShop(nodes);
    for (let key = 0; key < 100; key++) {
      await ada.locks.acquire(`item-${key}`);
      waitFor(`item-${key}`, key === 99 ? 2 : 1);
    }
    await nodes.sleep(1_000);
    const { text } = await statusCommand(nodes)();
    match(text, /WAITING\nshop\/stock +item-99 .* 2\n(shop\/stock .* 1\n){19}and 80 more waiting for other locks\n/);
  },
  [1],
);

scenario(
  "keys and commands of a group with a secret need that secret",
  async (nodes) => {
    const secret = "the secret of both groups";
    const { ada, waitFor } = await startShop(nodes, undefined, secret);
    await ada.orders.execute("refund");
    await ada.locks.acquire("customer-42");
    waitFor("customer-42", 1);
    await nodes.sleep(1_000);
    const status = statusCommand(nodes);
    const hidden = await status();
    doesNotMatch(JSON.stringify(hidden), /customer-42|refund|COMMANDS/);
    match((await status(secret)).text, /refund.*customer-42/s);
  },
  [1],
);
