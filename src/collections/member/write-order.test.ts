import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { KIND } from "../state/index.ts";
import { put } from "../state/keyed/keyed-operations.ts";
import { keysOf, keysOfRerun, type OrderedRequest } from "./write-order.ts";

/** A run that reads these keys and writes them. */
function runOn(...keys: string[]): OrderedRequest {
  const collection = "counts";
  return {
    operations: keys.map((key) => ({ kind: KIND.map, code: put.code, collection, key })),
    preconditions: keys.map((key) => ({ type: "key", collection, key, position: 1 })),
    isComputed: true,
  };
}

// An overtaken rewrite fails, whereas any other transaction runs again.
test("a transaction stays a rewrite only while every run uses the keys of the first", () => {
  const request = runOn("next", "slot 1");
  const call = { request, keys: keysOf(request) };
  const seen = ["slot 1", "slot 2", "slot 1"].map((slot) => {
    call.keys = keysOfRerun(call, runOn("next", slot));
    return call.keys.isRewrite;
  });
  deepEqual(seen, [true, false, false]);
});
