import { equal, rejects } from "node:assert/strict";
import { getEventListeners } from "node:events";
import { scenario } from "../../../support/groups/nodes.ts";

scenario(
  "`timeoutMs` may be arbitrarily large, and the signal still aborts the call",
  async (nodes) => {
    const [ada] = await nodes.join(["ada"], { expect: 3, timeoutMs: Number.POSITIVE_INFINITY });
    if (ada === undefined) return;
    const controller = new AbortController();
    const { signal } = controller;
    let settled = 0;
    const calls = [2 ** 31, 2 ** 40, Number.POSITIVE_INFINITY, undefined].flatMap((timeoutMs) => {
      const options = { signal, ...(timeoutMs !== undefined && { timeoutMs }) };
      return [
        ada.execute({ add: 1 }, options),
        ada.query("value", options),
        ada.query("value", { ...options, consistency: { atLeast: 5 } }),
      ];
    });
    for (const call of calls) call.catch(() => settled++);
    await nodes.sleep(60_000);
    equal(settled, 0);
    equal(getEventListeners(signal, "abort").length, 1);
    controller.abort(new Error("enough"));
    for (const call of calls) await rejects(call, { message: "enough" });
    equal(getEventListeners(signal, "abort").length, 0);
    for (const timeoutMs of [0, -1, Number.NaN, "five"]) {
      await rejects(ada.query("value", { timeoutMs: timeoutMs as number }), { code: "bad-option" });
    }
  },
  [1],
);
