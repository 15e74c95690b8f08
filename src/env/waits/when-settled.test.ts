import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { whenSettled } from "./when-settled.ts";

test("`whenSettled` calls the callbacks that were not removed, in order, including one that is added afterwards", async () => {
  const closed = Promise.resolve("cause");
  const calls: string[] = [];
  const listen = (name: string): (() => void) => whenSettled(closed, (cause) => calls.push(`${name} ${cause}`));
  listen("first");
  listen("removed")();
  listen("second");
  await closed;
  listen("late");
  deepEqual(calls, ["first cause", "second cause"]);
  await closed;
  deepEqual(calls.slice(2), ["late cause"]);
});
