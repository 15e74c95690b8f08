import { deepEqual, fail } from "node:assert/strict";
import { test } from "node:test";
import { realEnv, Scope } from "../../env/index.ts";
import { stateDigest } from "./state-digest.ts";
import type { StateView } from "./state-view.ts";

test("a `snapshot` generator is closed if the digest ends early", async () => {
  let isOpen = false;
  function* chunks(): Generator<number> {
    isOpen = true;
    try {
      for (;;) yield 1;
    } finally {
      isOpen = false;
    }
  }
  const env = realEnv();
  const scope = new Scope(env, (cause) => fail(String(cause)));
  const digest = await stateDigest({ env, scope }, { chunks } as unknown as StateView, () => false);
  deepEqual({ digest, isOpen }, { digest: undefined, isOpen: false });
});
