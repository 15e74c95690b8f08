// What callers, watchers and traces learn about each command.
import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import { inspect } from "node:util";
import { type CommandTrace, defineClassMachine, MosaikError, Rejection } from "../../../../src/index.ts";
import { scenario } from "../../../support/groups/nodes.ts";
import { record } from "../../tracing/recorder.ts";

type TillCommand = { type: "pay"; cents: number } | { refuse: string } | "crash" | number;

class Till {
  #cents = 0;

  apply(command: TillCommand): { cents: number } {
    if (command === "crash") throw new Error("a bug");
    if (typeof command === "number") this.#cents = command;
    else if ("refuse" in command) throw new Rejection("closed", command.refuse);
    else this.#cents += command.cents;
    return { cents: this.#cents };
  }
  query(_query: null): number {
    return this.#cents;
  }
}

const Listed = defineClassMachine("till", () => new Till(), { commands: ["pay", "refuse", "crash"] });
const Unnamed = defineClassMachine("till", () => new Till(), { commands: "unnamed" });
const PAY = { type: "pay", cents: 5 } as const;

scenario("the error of `executeMany` has the outcome of each command", async (nodes) => {
  const till = (await nodes.start("ada")).groups.join("till", { machine: Listed, expect: 1 });
  const errorOf = async (commands: readonly TillCommand[]) => {
    const error = await till.executeMany(commands).catch((thrown: unknown) => thrown);
    ok(MosaikError.is(error, "command-rejected", "command-failed"), String(error));
    return error;
  };
  const refused = { type: "rejected", reason: "closed", data: "on Sunday" };

  const rejected = await errorOf([PAY, { refuse: "on Sunday" }, PAY]);
  match(rejected.message, /rejected the command at position 2: closed/);
  deepEqual(rejected.details.outcomes, [
    { type: "applied", result: { cents: 5 } },
    refused,
    { type: "applied", result: { cents: 10 } },
  ]);
  ok(!inspect(rejected, { depth: 9 }).includes("Sunday"), "a log does not show the outcomes");

  const failed = await errorOf([PAY, "crash", { refuse: "on Sunday" }, PAY]);
  equal(failed.code, "command-failed");
  deepEqual(failed.details.outcomes, [
    { type: "applied", result: { cents: 15 } },
    { type: "failed", cause: new Error("a bug") },
    refused,
    { type: "applied", result: { cents: 20 } },
  ]);
  deepEqual((await errorOf([{ refuse: "on Sunday" }])).details.outcomes, [refused]);
});

for (const [title, machine, pay, crash] of [
  ["has its listed name", Listed, "pay", "crash"],
  ["without a list is called `apply`", Unnamed, "apply", "apply"],
] as const) {
  scenario(`a class's command ${title} in \`watch\`, errors and traces`, async (nodes) => {
    const till = (await nodes.start("ada")).groups.join("till", { machine, expect: 1 });
    await till.when.online();
    const events = till.watch()[Symbol.asyncIterator]();
    const traces = await record<CommandTrace>("mosaik.command", async () => {
      for (const command of [PAY, 7]) await till.execute(command);
      await rejects(till.execute("crash"), { message: new RegExp(`^\`${crash}\` threw`), details: { command: crash } });
    });
    deepEqual(
      traces.map(({ message }) => message.name),
      [pay, "apply", crash],
    );
    deepEqual([(await events.next()).value.name, (await events.next()).value.name], [pay, "apply"]);
    await rejects(till.execute({ ...PAY, cents: Symbol() as never }), new RegExp(`command \`${pay}\` of \`till\``));
  });
}
