// A deploy adds an optional field to a command's schema, which the voters of the previous build would ignore.
import { deepEqual, equal, rejects } from "node:assert/strict";
import { z } from "zod";
import { command, defineMachine, type Group, setTimer } from "../../../../src/index.ts";
import { type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../../support/groups/problem-kit.ts";
import { deployer } from "../../../support/groups/redeploy.ts";

const NAMES = ["ada", "bob", "cyd"];
const Order = z.object({ id: z.string(), coupon: z.string().optional(), express: z.boolean().default(false) });

function office(schema: z.ZodType, version = 1) {
  return defineMachine("office", {
    version,
    state: () => ({ orders: [] as string[] }),
    commands: {
      buy: command(schema as typeof Order, ({ orders }, { id }) => orders.push(id)),
      later: (_state, id: string, context) => setTimer(context, id, context.timeMs + 100),
    },
    queries: { orders: ({ orders }) => orders },
    onTimer: (id) => ({ buy: { id, coupon: "HALF" } }),
  });
}
const [Old, New] = [office(Order.pick({ id: true })), office(Order)];
type Office = Group<typeof New>;

const COUPON = { buy: { id: "half", coupon: "HALF" } };
const ordersOf = async (group: Office) => (await group.query("orders")).result;

/** Three voters of a build, which have agreed on both commands. */
async function running(nodes: Nodes, machine = Old) {
  const deploy = deployer(nodes, 3);
  const groups: Office[] = [];
  for (const name of NAMES) groups.push(await deploy(name, machine));
  await groups[0]?.execute({ buy: { id: "first" } });
  const upgrade = async (name: string, build = New, role?: { leadership: "observer" }): Promise<Office> => {
    const group = await deploy(name, build, { ...(role && { role }) });
    await group.when.online();
    return group;
  };
  return { groups, upgrade };
}

scenario("a new field is rejected until all voters have it, and calls without it keep working", async (nodes) => {
  const { upgrade } = await running(nodes);
  const senders = [await upgrade("eve", New, { leadership: "observer" })];
  let count = 1;
  for (const name of NAMES) {
    for (const sender of senders) {
      const unsupported = { code: "command-unsupported", outcome: "not-applied" };
      await Promise.all([
        rejects(sender.execute(COUPON), unsupported),
        rejects(sender.executeMany([{ buy: { id: "a" } }, { buy: { id: "b", express: true } }]), unsupported),
        sender.execute({ buy: { id: "plain", coupon: undefined } }),
      ]);
      equal((await ordersOf(sender)).length, ++count);
    }
    senders.push(await upgrade(name));
    await nodes.sleep(1_000);
  }
  for (const sender of senders) equal((await sender.execute(COUPON)).result, ++count);
});

scenario("the error names the field and the voters that lack it", async (nodes) => {
  const { upgrade } = await running(nodes);
  await upgrade("ada");
  const bob = await upgrade("bob");
  await nodes.sleep(1_000);
  await rejects(bob.execute(COUPON), (error: Error & { details: { members: unknown } }) => {
    deepEqual(error.details.members, [nodes.network("cyd").peerId]);
    return /field `coupon` of command `buy` is not supported by 1 of the group's voters/.test(error.message);
  });
});

scenario("the leader rejects a field for an absent voter that the sender has never met", async (nodes) => {
  const { upgrade } = await running(nodes);
  const [ada] = [await upgrade("ada"), await upgrade("bob")];
  await nodes.sleep(1_000);
  await ada.transferLeadership(nodes.network("ada").peerId);
  await nodes.network("cyd").close();
  for (const sender of [await upgrade("eve", New, { leadership: "observer" }), ada]) {
    const rejected = rejects(sender.execute(COUPON), { code: "command-unsupported", outcome: "not-applied" });
    await Promise.all([rejected, sender.execute({ buy: { id: "plain" } })]);
  }
  deepEqual(await ordersOf(ada), ["first", "plain", "plain"]);
});

scenario("a rollback of one voter makes the group reject the field again", async (nodes) => {
  const { groups, upgrade } = await running(nodes, New);
  const [ada, bob] = groups as [Office, Office];
  await ada.execute(COUPON);
  await upgrade("cyd", Old);
  await nodes.sleep(1_000);
  for (const sender of [ada, bob]) await rejects(sender.execute(COUPON), { code: "command-unsupported" });
});

for (const [title, before, after] of [
  ["states no fields", office(z.any()), New],
  ["has a lower `version`", Old, office(Order, 2)],
  ["lacks a field that the sender does not declare either", Old, office(z.looseObject({ id: z.string() }))],
] as const) {
  scenario(`a field is accepted next to a voter that ${title}`, async (nodes) => {
    const { upgrade } = await running(nodes, before);
    equal((await (await upgrade("ada", after)).execute(COUPON)).result, 2);
  });
}

scenario("an observer that lacks a field does not hold it up", async (nodes) => {
  const { groups, upgrade } = await running(nodes, New);
  await upgrade("eve", Old, { leadership: "observer" });
  for (const group of groups) await group.execute(COUPON);
  equal((await ordersOf(groups[0] as Office)).length, 4);
});

scenario("a timer whose command has a new field waits until all voters have it", async (nodes) => {
  const { upgrade } = await running(nodes);
  const ada = await upgrade("ada");
  await ada.transferLeadership(nodes.network("ada").peerId);
  await ada.execute({ later: "tea" });
  await expectProblem(
    nodes,
    "ada",
    "timers-delayed",
    /timer "tea" until all members have command `buy` with all fields/,
  );
  deepEqual(await ordersOf(ada), ["first"]);
  for (const name of ["bob", "cyd"]) await upgrade(name);
  await expectResolved(nodes, "ada", "timers-delayed");
  await nodes.sleep(1_000);
  deepEqual(await ordersOf(ada), ["first", "tea"]);
});
