import { deepEqual, equal, ok } from "node:assert/strict";
import { describe, it } from "node:test";
import { fromHex, hex, recording } from "../recordings.ts";
import { CONSTANTS, SAMPLES } from "./messages.ts";

const RECORDED = recording<{ messages: Record<string, string>; constants: typeof CONSTANTS }>("0.2.0", "messages");

describe("messages of 0.2.0", () => {
  for (const [name, bytes] of Object.entries(RECORDED.messages)) {
    it(`${name} is decoded, and encoded as 0.2.0 reads it`, () => {
      const sample = SAMPLES.get(name);
      ok(sample, "every recorded message needs its sample");
      deepEqual(sample.read(fromHex(bytes)), sample.value);
      const written = hex(sample.write());
      equal(sample.mayGrow ? written.slice(0, bytes.length) : written, bytes);
    });
  }

  for (const [name, recorded] of Object.entries(RECORDED.constants)) {
    it(`constants keep their values: ${name}`, () => {
      deepEqual(Object.fromEntries(Object.keys(recorded).map((key) => [key, CONSTANTS[name]?.[key]])), recorded);
    });
  }
});
