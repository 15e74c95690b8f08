import { equal } from "node:assert/strict";
import { Counter } from "./cast.ts";
import { story } from "./story.ts";

/** A part of what `network.inspect()` returns. */
interface Inspected {
  readonly name: string;
  readonly role: string;
}

story(
  "a new group stays offline until every initial member has received its first log entry",
  async (sim) => {
    const nodes = [await sim.node("ada"), await sim.node("bob"), await sim.node("cyd")];
    const groups = nodes.map(({ network }) => network.groups.join("counter", { machine: Counter, expect: 3 }));
    const bound = () =>
      nodes.filter(({ network }) =>
        (network.inspect().groups as readonly Inspected[]).some(({ role }) => role === "voter"),
      );
    await sim.until(() => bound().length > 0, { withinMs: 20_000 });
    const [initialMember] = bound();
    const others = nodes.filter((node) => node !== initialMember);
    const missing = others[Math.floor(sim.random() * others.length)];
    if (initialMember === undefined || missing === undefined) throw new Error("there are three");
    const rest = nodes.filter((node) => node !== missing);

    // The genesis entry is on its way to both other nodes. One of them does not get it, and may form the group again. The stores of the first attempt
    // are then given up.
    sim.cut(rest, missing);
    await sim.sleep(45_000);
    equal(
      groups.some(({ state }) => state === "online"),
      false,
    );
    sim.heal();
    await sim.until(() => groups.every(({ state }) => state === "online"), { withinMs: 60_000 });
    equal((await groups[0]?.execute({ add: 1 }, { timeoutMs: 20_000 }))?.result, 1);
  },
  { faults: { delayMs: [30, 60] } },
);
