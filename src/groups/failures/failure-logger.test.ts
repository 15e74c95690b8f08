import { deepEqual } from "node:assert/strict";
import { it } from "node:test";
import { silentLogger } from "../../env/index.ts";
import { TICK_MS } from "../driver/ticks.ts";
import { FailureLogger } from "./failure-logger.ts";

it("logs a command's first failure immediately, and then its count once a minute", () => {
  const lines: unknown[] = [];
  const warn = (fields: object): void => {
    const { command, times, position } = fields as Record<string, unknown>;
    lines.push([command, times, position]);
  };
  const log = new FailureLogger({ ...silentLogger, warn }, "shop", "failed");
  let position = 0;
  const fail = (command: string): void => {
    log.record({ index: 1, ordinal: 0, position: ++position, command, thrown: { cause: new Error("no buyer") } });
  };
  const wait = (ms: number): void => {
    for (let tick = 0; tick < ms / TICK_MS; tick++) log.tick(1);
  };
  for (let i = 0; i < 1_000; i++) fail("order");
  fail("pay");
  deepEqual(lines, [
    ["order", 1, 1],
    ["pay", 1, 1_001],
  ]);
  wait(60_000);
  deepEqual(lines.slice(2), [["order", 999, 1_000]]);
  // After a minute without failures, the next one is logged immediately again.
  wait(60_000);
  fail("order");
  deepEqual(lines.slice(3), [["order", 1, 1_002]]);
});
