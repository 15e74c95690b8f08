import { deepEqual, ok, throws } from "node:assert/strict";
import { test } from "node:test";
import { GOSSIP_FRAMES } from "../../../src/discovery/gossip/messages.ts";
import { decodeFrame, FRAME, MEMBER_FRAMES } from "../../../src/groups/peers/frames.ts";
import { INSPECTION_FRAMES } from "../../../src/inspection/frames.ts";
import { RELAY_MESSAGES } from "../../../src/relay/messages.ts";
import { FuzzRandom } from "./fuzz-random.ts";
import { MEMBER_VALUES } from "./group-targets.ts";
import { rowsOf, tableTarget, validPayload } from "./table-targets.ts";

test("every row accepts the inputs that are derived from it, and encodes what it decoded", () => {
  const chance = new FuzzRandom(1);
  for (const [name, row] of [MEMBER_FRAMES, GOSSIP_FRAMES, INSPECTION_FRAMES, RELAY_MESSAGES].flatMap(rowsOf)) {
    for (let left = 30; left > 0; left--) {
      const value = row.decode(validPayload(row, chance, MEMBER_VALUES));
      ok(value !== undefined, name);
      deepEqual(row.decode(row.encode(value)), value, name);
    }
  }
});

test("the valid inputs of a table have all its kinds", () => {
  const { make, validInputs = 0 } = tableTarget("frames", MEMBER_FRAMES, decodeFrame, MEMBER_VALUES);
  const chance = new FuzzRandom(1);
  const kinds = Array.from({ length: validInputs }, (_, number) => make(chance, number)[0]);
  deepEqual(new Set(kinds), new Set(Object.values(FRAME)));
});

test("a hand-written field without values fails instead of being left out", () => {
  throws(() => validPayload(MEMBER_FRAMES.status, new FuzzRandom(1)), /custom field "status"/);
});
