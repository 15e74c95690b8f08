import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { whenClosed } from "./when-closed.ts";

test("`whenClosed` calls the callbacks that were not removed, in order, including one that is added afterwards", async () => {
  const closed = Promise.resolve("cause");
  const calls: string[] = [];
  const listen = (name: string): (() => void) => whenClosed(closed, (cause) => calls.push(`${name} ${cause}`));
  listen("first");
  listen("removed")();
  listen("second");
  await closed;
  listen("late");
  deepEqual(calls, ["first cause", "second cause"]);
  await closed;
  deepEqual(calls.slice(2), ["late cause"]);
});
