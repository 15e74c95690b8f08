import { test } from "node:test";
import { Replicas } from "../../../test/features/collections/replicas.ts";
import fc from "../../../test/support/property.ts";
import { SEEDS } from "../../../test/support/seeds.ts";
import { stayInLine } from "./maintenance-operations.ts";

test("copies of the state agree on whose turn it is, whatever calls need, and however often they try", () => {
  const step = fc.record({
    client: fc.integer({ min: 1, max: 3 }),
    keys: fc.constantFrom(["a"], ["a"], ["a", "b"]),
    does: fc.constantFrom("write", "write", "conflict", "conflict", "stay"),
    waitMs: fc.constantFrom(undefined, undefined, 500, 2_000),
    afterMs: fc.constantFrom(0, 100, 300, 600),
  });
  fc.assert(
    fc.property(fc.array(step, { minLength: 30, maxLength: 40 }), (steps) => {
      const replicas = new Replicas();
      /** The first attempt of the call that each client repeats. */
      const firsts = new Map<number, number>();
      let calls = 0;
      for (const { client, keys, does, waitMs, afterMs } of steps) {
        replicas.timeMs += afterMs;
        const call = ++calls;
        const first = firsts.get(client) ?? call;
        if (does === "stay") {
          replicas.write([stayInLine(first, waitMs ?? 0)], { client, call });
          continue;
        }
        const isRepeated = firsts.has(client);
        // Nothing was written at this position.
        const preconditions =
          does === "conflict" ? keys.map((key) => replicas.precondition("map", key, 1_000_000)) : [];
        const answer = replicas.write(
          keys.map((key) => replicas.put("map", key, call)),
          { client, call, first, isRepeated, waitMs, preconditions },
        );
        if (answer === "refused: in-line" || answer === "refused: conflict") firsts.set(client, first);
        else firsts.delete(client);
      }
      replicas.check();
    }),
    { numRuns: 100 * SEEDS.length },
  );
});
