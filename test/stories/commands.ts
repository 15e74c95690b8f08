import { defineMachine } from "../../src/index.ts";
import { RunViolation } from "../invariants/index.ts";
import { Counter } from "./cast.ts";
import { story } from "./story.ts";

story("a command that is in flight while its session expires is applied once", async (sim) => {
  const [ada, bob] = [await sim.node("ada"), await sim.node("bob")];
  const options = { machine: Counter, expect: 1, tuning: { sessionTtlMs: 2_000 } };
  const leader = ada.network.groups.join("counter", options);
  await leader.execute({ add: 1 });
  const client = bob.network.groups.join("counter", options);
  await client.execute({ add: 1 });
  // The command must be lost, or it would reach the leader before the session ends.
  sim.halfOpen(ada, bob);
  sim.cut(ada, bob);
  const sent = client.execute({ add: 1 }, { timeoutMs: 120_000 });
  await sim.sleep(20_000);
  // The client first retries in the old session, and then in a new one once it learns of the expiry.
  sim.heal();
  await sent;
  await sim.sleep(1_000);
  const { result } = await leader.query("value");
  if (result !== 3) throw new RunViolation("exactly-once", `three commands added ${result}`);
});

story(
  "a command that a deploy adds is not agreed on until it is sent, so the deploy can be rolled back",
  async (sim) => {
    const state = (): { value: number } => ({ value: 0 });
    const add = (counter: { value: number }, by: number): number => (counter.value += by);
    const { network } = await sim.node("ada");
    const before = network.groups.join("counter", {
      expect: 1,
      machine: defineMachine("c", { state, commands: { add } }),
    });
    await before.execute({ add: 1 });
    await before.close();
    const machine = defineMachine("c", { state, commands: { add, unsent: add } });
    await network.groups.join("counter", { expect: 1, machine }).execute({ add: 1 });
    await sim.sleep(2_000);
    const [{ agreed }] = network.inspect().groups as [{ agreed: { commands: readonly string[] } }];
    if (agreed.commands.includes("unsent")) throw new RunViolation("deploys", `the group agreed on ${agreed.commands}`);
  },
);
