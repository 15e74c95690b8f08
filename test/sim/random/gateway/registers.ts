import { defineMap } from "../../../../src/collections/index.ts";
import { RunViolation } from "../../invariants/index.ts";
import { checkLinearizability } from "../../linearizability/checker.ts";
import { History, type OperationName } from "../../linearizability/history.ts";
import type { Actor, GatewayContext } from "./actor.ts";

export const Registers = defineMap<string, number>("registers");

/** A key is replaced after this time, so that none has too many operations to check. */
const KEY_LIVES_US = 5_000_000;

/** Strong reads, writes and conditional writes of one key at a time. */
export class RegisterWorkload {
  readonly #history: History;

  constructor({ simulation }: GatewayContext) {
    this.#history = new History(() => simulation.world.nowUs);
  }

  async operate(actor: Actor): Promise<void> {
    const { context, random } = actor;
    const { losses } = context;
    const map = actor.store.collection(Registers);
    const key = `${losses}/${Math.floor(context.simulation.world.nowUs / KEY_LIVES_US)}`;
    const record = async <T>(op: OperationName, input: unknown, call: Promise<T>, outputOf: (value: T) => unknown) => {
      const end = this.#history.begin(actor.unique(), op, key, input);
      const result = await actor.call(op, call);
      if (result.type === "unknown" || losses !== context.losses) end.unknown();
      else if (result.type === "ok") end.ok(outputOf(result.value));
      else end.fail();
      return result;
    };
    const read = await record("read", null, map.entry(key), (entry) => entry?.value ?? null);
    const value = actor.unique();
    if (read.type === "ok" && random.chance(1, 2)) {
      const swap = map.set(key, value, { ...actor.deadline(), ifPosition: read.value?.position ?? 0 });
      await record("cas", { expected: read.value?.value ?? null, new: value }, swap, ({ result }) => result);
    } else if (random.chance(1, 3)) await record("write", null, map.delete(key, actor.deadline()), () => null);
    else await record("write", value, map.set(key, value, actor.deadline()), () => null);
  }

  check(): void {
    const checked = checkLinearizability(this.#history.operations());
    if (checked.verdict === "violation")
      throw new RunViolation("linearizability", `key ${checked.key}: ${checked.reason}`);
    if (checked.verdict === "undecided") throw new Error(`linearizability of key ${checked.key} could not be decided`);
  }
}
