import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import fc from "../../../test/support/property.ts";
import { SentBatches } from "./sent-batches.ts";

test("sent batches keep their numbers while earlier ones are deleted", () => {
  const steps = fc.array(fc.record({ added: fc.nat(150), deleted: fc.nat(150), skipped: fc.nat(2) }));
  fc.assert(
    fc.property(steps, (all) => {
      const [sent, map] = [new SentBatches(), new Map()];
      let next = 1;
      for (const { added, deleted, skipped } of all) {
        for (const end = next + added; next < end; next++) {
          equal(sent.add(`batch ${next}`), next);
          map.set(next, `batch ${next}`);
        }
        for (const number of [...map.keys()].slice(skipped, deleted)) {
          equal(sent.get(number), map.get(number));
          sent.delete(number);
          map.delete(number);
          equal(sent.get(number), undefined);
        }
        deepEqual([sent.toArray(), sent.size, sent.first], [[...map.values()], map.size, [...map.keys()][0] ?? next]);
      }
      sent.clear();
      deepEqual([sent.size, sent.get(next - 1), sent.next], [0, undefined, next]);
    }),
  );
});
