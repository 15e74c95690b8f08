import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { incarnation, peer } from "../../../test/support/groups/kit.ts";
import type { MemberFrame } from "../peers/frames.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import { FailedCommands } from "../replica/failed-commands.ts";
import type { Replica } from "../replica/replica.ts";
import { OutcomeAnswers } from "./outcome-answers.ts";

test("a member that is rebuilding its state reports immediately what took effect, and only later what did not", () => {
  const replica = { index: 9, effectiveIndex: 9 };
  const failures = new FailedCommands();
  failures.add({ index: 5, ordinal: 0 }, "doubtful");
  let isSound = false;
  const replies = new OutcomeAnswers({
    incarnation: incarnation("shop"),
    replica: replica as Replica,
    failures,
    isSound: () => isSound,
    hadEffect: () => false,
  });
  const told: unknown[] = [];
  const connection = {
    peer: peer("bob"),
    send: (frame: MemberFrame) => {
      if (frame.type === "outcomes") told.push([frame.request, frame.applied]);
    },
  } as unknown as MemberConnection;
  const [failed, applied, later] = [5, 7, 12].map((index) => ({ index, ordinal: 0 })) as [Place, Place, Place];
  replies.onAsk({ connection, request: 1, failed: [failed, applied] });
  replies.onAsk({ connection, request: 2, failed: [failed] });
  replies.onAsk({ connection, request: 3, failed: [later] });
  deepEqual(told, [[1, [applied]]]);
  isSound = true;
  replies.update();
  deepEqual(told.slice(1), [[2, []]]);
  Object.assign(replica, { index: 12, effectiveIndex: 12 });
  replies.update();
  deepEqual(told.slice(2), [[3, [later]]]);
});

interface Place {
  readonly index: number;
  readonly ordinal: number;
}
