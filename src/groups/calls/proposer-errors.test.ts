import { equal } from "node:assert/strict";
import { test } from "node:test";
import { noLeaderBeforeDeadline, rejectedWithoutReason } from "./proposer-errors.ts";

test("the error of an unsent command does not deny that there is a leader", () => {
  const reason = "the leader of group `orders` has not answered";
  const { message } = noLeaderBeforeDeadline([], { state: "online", reason }, undefined);
  equal(message, `the command was not sent before the deadline: ${reason} (group-offline)`);
});

test("the error of a rejection whose reason is lost explains why it has none", () => {
  const { message } = rejectedWithoutReason(7, 1);
  equal(
    message,
    "the state machine rejected the command at position 7; the reason is no longer known (command-rejected)",
  );
});
