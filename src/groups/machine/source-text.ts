import { runtimeOf } from "./runtime.ts";
import type { AnyMachine } from "./types.ts";

/**
 * The source text of a state machine, to detect that a hot reload changed it. It lacks the variables that its functions
 * capture, and the functions that they call.
 */
export function sourceTextOf(machine: AnyMachine): string {
  const { state, commands, queries } = machine;
  const parts = [state, commands, queries, runtimeOf(machine).emits?.onTimer];
  const all = "~stateMachine" in machine ? [...parts, methodsOf(machine)] : parts;
  return JSON.stringify(all, (_key, value) => (typeof value === "function" ? String(value) : value));
}

/** The functions of a new instance and of its prototypes. A `constructor` has the text of its whole class. */
function methodsOf(machine: AnyMachine): readonly unknown[] {
  const methods: unknown[] = [];
  try {
    for (let owner: unknown = machine.state(); owner instanceof Object; owner = Object.getPrototypeOf(owner))
      for (const { value } of Object.values(Object.getOwnPropertyDescriptors(owner)))
        if (typeof value === "function") methods.push(value);
  } catch {
    // A second `join` does not use its state machine, so it must not fail because `create` throws.
  }
  return methods;
}
