import { throws } from "node:assert/strict";
import { it } from "node:test";
import { LIMITS } from "../../env/index.ts";
import { AttemptWrites } from "./attempt-writes.ts";

it("an attempt that never awaits `save` cannot queue writes without a bound", () => {
  const writes = new AttemptWrites();
  const save = (): unknown => writes.save(() => new Promise(() => {}));
  for (let count = 0; count < LIMITS.jobOpenSavesMax; count++) save();
  throws(save, { code: "overloaded", outcome: "not-applied" });
});
