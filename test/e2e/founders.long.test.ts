import { equal, ok } from "node:assert/strict";
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { it } from "node:test";
import { Network } from "../../src/index.ts";
import { program } from "../program.ts";

const DEADLINE_MS = 20_000;
const PROGRAM = program("test/e2e/founder-process.ts");

interface Look {
  readonly state: string;
  readonly leader: string | undefined;
  readonly term: number;
  readonly problems: readonly string[];
}

async function answerOf<T>(child: ChildProcess, message: string | number): Promise<T> {
  const answer = once(child, "message", { signal: AbortSignal.timeout(DEADLINE_MS) });
  child.send(message);
  return ((await answer) as [T])[0];
}

it("processes that founded alone, and get to know each other late, are one group in a later term", async () => {
  const children = [1, 2, 3].map(() => fork(PROGRAM.path, { execArgv: PROGRAM.options, stdio: "inherit" }));
  const begun = await Promise.all(
    children.map(async (child) => {
      const signal = AbortSignal.timeout(DEADLINE_MS);
      return ((await once(child, "message", { signal })) as [{ address: string; term: number }])[0];
    }),
  );
  // The hub knows all founders, so they learn of each other.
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
