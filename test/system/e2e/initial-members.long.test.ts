import { equal, ok } from "node:assert/strict";
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { it } from "node:test";
import { Network } from "../../../src/index.ts";
import { forkProgram, nextMessage } from "../../support/children.ts";

const DEADLINE_MS = 20_000;

interface Look {
  readonly state: string;
  readonly leader: string | undefined;
  readonly term: number;
  readonly problems: readonly string[];
}

function answerOf<T>(child: ChildProcess, message: string | number): Promise<T> {
  const answer = nextMessage<T>(child, { signal: AbortSignal.timeout(DEADLINE_MS) });
  child.send(message);
  return answer;
}

it("processes that each formed a group alone, and meet late, merge into one group in a later term", async () => {
  const children = [1, 2, 3].map(() => forkProgram("test/system/e2e/initial-member-process.ts"));
  const begun = await Promise.all(
    children.map((child) =>
      nextMessage<{ address: string; term: number }>(child, { signal: AbortSignal.timeout(DEADLINE_MS) }),
    ),
  );
  // The hub knows all initial members, so they discover each other.
  const hub = await Network.create("e2e founders", {
    logger: false,
    listen: "127.0.0.1:0",
    bootstrap: begun.map(({ address }) => address),
  });
  try {
    const deadlineMs = Date.now() + DEADLINE_MS;
    let looks: Look[];
    do {
      looks = await Promise.all(children.map((child) => answerOf<Look>(child, "look")));
      ok(Date.now() < deadlineMs, JSON.stringify(looks));
    } while (new Set(looks.map(({ leader }) => leader)).size > 1 || looks.some(({ state }) => state !== "online"));
    for (const { term } of looks) ok(term > Math.max(...begun.map((one) => one.term)));
    ok(looks.every(({ problems }) => !problems.includes("rival")));
    for (const [i, child] of children.entries()) equal(await answerOf<number>(child, 1), i + 1);
  } finally {
    const ends = children.map((child) => once(child, "exit"));
    for (const child of children) child.send("close");
    await Promise.all([...ends, hub.close()]);
  }
});
