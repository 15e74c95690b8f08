/**
 * Keeps the callback of a collections transaction from writing to another group, because a conflict would repeat that
 * write. The callback is synchronous, so every call that is made while it runs is its own.
 */
import { wrongCall } from "./errors.ts";
import { shareAcrossCopies } from "./module-copies.ts";

const callback = /* @__PURE__ */ shareAcrossCopies("repeatable-callback", { isRunning: false });

/** Such callbacks cannot be nested. */
export function setInRepeatableCallback(isRunning: boolean): void {
  callback.isRunning = isRunning;
}

/** @throws `bad-option` */
export function assertOutsideRepeatableCallback(): void {
  if (!callback.isRunning) return;
  const text =
    "a collections transaction can run again, so its callback cannot write to another group, or call a database or a client: " +
    "make the call after the transaction, or keep both collections in one group and write through `on`";
  throw wrongCall("transaction", text);
}
