import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { Ticker, type TickerOptions } from "./ticker.ts";

/** A busy member on a clock that the test advances. */
function busyMember() {
  let nowMs = 0;
  let timer = { atMs: 0, run: (): void => {} };
  let ticks = 0;
  const raftNode = {
    commit: 0,
    isSteady: true,
    driver: {},
    hibernation: { wake: () => {} },
    tickRaft: (count: number) => {
      ticks += count;
    },
  };
  const member = { raftNode, isBusy: true, isChanging: false };
  const after = (ms: number, run: () => void) => {
    timer = { atMs: nowMs + ms, run };
    return { cancel: () => {} };
  };
  const ticker = new Ticker({
    env: { clock: { monotonicUs: () => nowMs * 1_000 } },
    scope: { after },
    groupCount: () => 1,
    timing: { heartbeatIntervalMs: 150 },
    member,
    onDuties: () => {},
  } as unknown as TickerOptions);
  ticker.restart();
  /** @returns the ticks that Raft got in each turn */
  const turns = (count: number, commits = 1): number[] =>
    Array.from({ length: count }, () => {
      raftNode.commit += commits;
      [nowMs, ticks] = [timer.atMs, 0];
      timer.run();
      return ticks;
    });
  return { ticker, member, turns };
}

test("a member takes long turns only while its group keeps committing", () => {
  const { turns } = busyMember();
  deepEqual(turns(10), [1, 1, 1, 1, 1, 1, 1, 1, 3, 3]);
  deepEqual(turns(3, 0), [3, 1, 1]);
  deepEqual(turns(2), [1, 1]);
});

test("a change ends a long turn, and a member that is changing takes none", () => {
  const { ticker, member, turns } = busyMember();
  turns(10);
  ticker.markChanged();
  deepEqual(turns(2), [1, 3]);
  member.isChanging = true;
  deepEqual(turns(3), [3, 1, 1]);
  member.isChanging = false;
  member.raftNode.isSteady = false;
  deepEqual(turns(2), [1, 1]);
});
