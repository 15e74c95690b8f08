import { deepEqual, equal } from "node:assert/strict";
import { describe, it } from "node:test";
import { VirtualWorld } from "../../env/index.ts";
import { type PeerId, UniqueId } from "../../identity/index.ts";
import { LeaderSpreader } from "./leader-spreader.ts";

const [SELF, OTHER] = ["self", "other"].map((name) => UniqueId.from(name)) as [PeerId, PeerId];

/**
 * A node that leads two groups with the same two voters.
 *
 * @param succeeds - whether transfers take effect
 */
function setUp(succeeds: boolean) {
  const world = new VirtualWorld({ seed: 1 });
  const env = world.env("node");
  const spreader = new LeaderSpreader(env, SELF);
  const seen = { checks: 0, movesAtMs: [] as number[] };
  for (const name of ["a", "b"]) {
    const member = {
      settledLeader: SELF,
      placement: () => {
        seen.checks++;
        const leader = member.settledLeader;
        return { id: UniqueId.from(name), leader, voters: [SELF, OTHER], candidates: leader === SELF ? [OTHER] : [] };
      },
      moveTo: (to: PeerId) => {
        seen.movesAtMs.push(world.nowUs / 1_000);
        if (succeeds) member.settledLeader = to;
        return true;
      },
    };
    spreader.add(member);
  }
  spreader.wake();
  const pass = (ms: number): Promise<void> => world.run(() => new Promise<void>((resolve) => env.after(ms, resolve)));
  return { spreader, seen, pass };
}

describe("the leader spreader", () => {
  it("stops checking once the leaders are even", async () => {
    const { seen, pass } = setUp(true);
    await pass(3_000);
    equal(seen.movesAtMs.length, 1);
    const { checks } = seen;
    await pass(60_000);
    equal(seen.checks, checks);
  });

  it("waits twice as long after each failed transfer", async () => {
    const { seen, pass } = setUp(false);
    await pass(100_000);
    const pauses = seen.movesAtMs.slice(1).map((atMs, at) => atMs - (seen.movesAtMs[at] as number));
    deepEqual(
      pauses.map((ms) => Math.floor(ms / 10_000)),
      [1, 2, 4],
    );
  });

  it("moves nothing once the node is shutting down", async () => {
    const { spreader, seen, pass } = setUp(true);
    spreader.drain();
    spreader.wake();
    await pass(10_000);
    deepEqual(seen, { checks: 0, movesAtMs: [] });
  });
});
