import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { type Logger, silentLogger } from "../logging/logger.ts";
import { checkOptions } from "./call-options.ts";

function recorder(): { readonly logger: Logger; readonly options: string[] } {
  const options: string[] = [];
  return { options, logger: { ...silentLogger, warn: (fields) => void options.push(Reflect.get(fields, "option")) } };
}

test("each node logs an unknown option, unless its value is undefined", () => {
  for (const { logger, options } of [recorder(), recorder()]) {
    checkOptions({ colour: "red", size: undefined } as unknown, ["signal"], { method: "send", logger });
    deepEqual(options, ["colour"]);
  }
});

test("generated option names cannot fill the memory or the log", () => {
  const { logger, options } = recorder();
  for (let at = 0; at < 1_000; at++) {
    checkOptions({ [`${at}`.padEnd(10_000, "x")]: true }, ["signal"], { method: "send", logger });
  }
  equal(options.length, 256);
  equal(Math.max(...options.map((option) => option.length)), 128);
});
