// `--update` rewrites the pinned exchanges, so this test compares them with a frozen copy.
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { missingIn, recording } from "../recordings.ts";
import { type Exchange, pinnedExchanges } from "./exchanges.ts";

test("a gateway answers each request of a 0.4.0 client with every field that 0.4.0 sent", () => {
  const pinned = pinnedExchanges();
  for (const { request, reply } of recording<Exchange[]>("0.4.0", "gateway")) {
    // Some requests occur twice, and later versions may insert others.
    const today = pinned.splice(0, pinned.findIndex((one) => one.request === request) + 1).at(-1);
    equal(today?.request, request);
    deepEqual(missingIn(today.reply, reply, JSON.stringify), [], request);
  }
});
