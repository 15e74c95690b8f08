import { defineMap } from "../../../compat/builds/builds.ts";
import { RunViolation } from "../../invariants/index.ts";
import type { Client, Home, Usage } from "./client.ts";

const Counters = defineMap<string, number>("counters");
const KEYS = ["visits", "orders"];

interface Count {
  /** The highest sum that a client was told. */
  highest: number;
  readonly told: Set<number>;
  unknown: number;
}

/** Each call adds one, so no two calls may get the same sum, and each sum is above all that were told before its call. */
export class CounterUsage implements Usage {
  readonly #counts = new Map(KEYS.map((key): [string, Count] => [key, { highest: 0, told: new Set(), unknown: 0 }]));

  async operate(client: Client): Promise<void> {
    const key = client.random.pick(KEYS);
    const count = this.#counts.get(key) as Count;
    const before = count.highest;
    // The outcome stays unknown if the process dies meanwhile.
    count.unknown++;
    const added = await client.call("increment", (options) =>
      client.group.collection(Counters).increment(key, 1, options),
    );
    if (added.type !== "unknown") count.unknown--;
    if (added.type !== "ok") return;
    const { result } = added.value;
    if (count.told.has(result)) throw new RunViolation("counters", `two calls were told that ${key} is ${result}`);
    if (!(result > before)) throw new RunViolation("counters", `${key} was ${before}, and is ${result} after one more`);
    count.told.add(result);
    count.highest = Math.max(count.highest, result);
  }

  evaluate({ group, node }: Home): void {
    for (const [key, { told, unknown }] of this.#counts) {
      const sum = group.collection(Counters).get(key) ?? 0;
      if (sum >= told.size && sum <= told.size + unknown) continue;
      const text = `${key} is ${sum} on ${node.name} after ${told.size} calls, and ${unknown} of unknown outcome`;
      throw new RunViolation("counters", text);
    }
  }
}
