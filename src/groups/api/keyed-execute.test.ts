import { rejects } from "node:assert/strict";
import { it } from "node:test";
import { mosaikError } from "../../env/index.ts";
import { rejectedWithoutReason } from "../calls/proposer-errors.ts";
import { defineMachine, runtimeOf } from "../index.ts";
import { executeWithKey, type KeyedParts } from "./keyed-execute.ts";

it("a repeat whose answer is in a snapshot is not reported as rejected if the key cannot be read", async () => {
  const machine = defineMachine("till", {
    idempotency: { keepMs: 60_000 },
    state: () => ({ paid: 0 }),
    commands: { pay: (state) => ++state.paid },
  });
  const offline = mosaikError("group-offline", "this member was still resynchronizing", { outcome: "not-applied" });
  const parts = {
    env: { clock: { monotonicMs: () => 0 } },
    runtime: runtimeOf(machine),
    timeoutMs: 1_000,
    mayStayUnhandled: () => false,
    calls: { submit: () => Promise.reject(rejectedWithoutReason(7, 1)), query: () => Promise.reject(offline) },
  } as unknown as KeyedParts;
  await rejects(executeWithKey(parts, "pay", { idempotencyKey: "a" }, false), { code: "group-offline" });
});
