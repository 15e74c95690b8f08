import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import fc from "../../test/support/property.ts";
import { LinkedList, type ListNode } from "./linked-list.ts";

test("a linked list behaves like a `Set`, even if an item is removed twice", () => {
  const steps = fc.array(fc.oneof(fc.constantFrom("push", "push", "push", "shift", "clear"), fc.nat(8)), {
    size: "medium",
  });
  fc.assert(
    fc.property(steps, (all) => {
      const [list, set, nodes] = [new LinkedList<number>(), new Set<unknown>(), [] as ListNode<number>[]];
      for (const step of all) {
        if (step === "push") {
          set.add(nodes.length);
          nodes.push(list.push(nodes.length));
        } else if (step === "shift") {
          const [first] = set;
          set.delete(first);
          equal(list.shift(), first);
        } else if (step === "clear") {
          set.clear();
          list.clear();
        } else if (step < nodes.length)
          equal(list.remove(nodes.at(-1 - step) as ListNode<number>), set.delete(nodes.length - 1 - step));
        deepEqual([list.toArray(), list.size, list.first], [[...set], set.size, [...set][0]]);
      }
    }),
  );
});
