import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { incarnation, peer, statusOf, store } from "../../../test/support/groups/kit.ts";
import { memberId } from "../log/member-id.ts";
import { MemberConnection } from "./member-connection.ts";
import { GROUP_FEATURE } from "./shared-heartbeat-links.ts";

test("a vouched append reaches a member of an older version as a plain one", () => {
  const from = memberId(peer("ada"), store("ada"));
  const prev = { index: 5, term: 2 };
  const message = { type: "append", term: 2, prev, entries: [], commit: 4, vouched: 5, round: 1 } as const;
  const sentWith = (features: number) => {
    const connection = new MemberConnection(
      { remoteId: peer("bob"), features } as MemberConnection["link"],
      statusOf({}),
      0,
    );
    return connection.raftFrame(from, incarnation("first"), [{ from, to: connection.member, message }]).messages;
  };
  deepEqual(sentWith(GROUP_FEATURE.selfCommit), [message]);
  deepEqual(sentWith(GROUP_FEATURE.selfCommit - 1), [{ ...message, vouched: undefined }]);
});
