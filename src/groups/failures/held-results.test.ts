import { deepEqual } from "node:assert/strict";
import { it } from "node:test";
import { HeldResults } from "./held-results.ts";

const [a, b] = [5, 7].map((index) => ({ index, ordinal: 0 })) as [Place, Place];
type Place = { index: number; ordinal: number };

it("results after a failed command are delivered in log order, once the log records the failure", () => {
  const told: string[] = [];
  const heldResults = new HeldResults();
  const tell = (text: string): void => heldResults.deliver(() => told.push(text));
  tell("1");
  heldResults.begin(a);
  tell("2");
  heldResults.begin(b);
  heldResults.begin(a);
  tell("3");
  deepEqual(told, ["1"]);
  // The later one is named first: what is between them waits for the earlier one alone.
  heldResults.end(b);
  deepEqual(told, ["1"]);
  heldResults.end(a);
  deepEqual(told, ["1", "2", "3"]);
  heldResults.end(a);
  tell("4");
  deepEqual(told.slice(3), ["4"]);
});

it("held results are not delivered once the state has been replaced", () => {
  const told: string[] = [];
  const heldResults = new HeldResults();
  heldResults.begin(a);
  heldResults.deliver(() => told.push("1"));
  heldResults.clear();
  heldResults.deliver(() => told.push("2"));
  heldResults.end(a);
  deepEqual(told, ["2"]);
});
