import { equal } from "node:assert/strict";
import { test } from "node:test";
import { VirtualWorld } from "../../env/index.ts";
import type { SeatOffer } from "./heartbeat-frame-codec.ts";
import type { MemberConnection } from "./member-connection.ts";
import { PairHeartbeat, type Seat } from "./pair-heartbeat.ts";

test("a follower that got its seat in a reply wakes when the peer falls silent", async () => {
  const world = new VirtualWorld({ seed: 1 });
  const env = world.env("bob");
  const states: string[] = [];
  let seat: Seat | undefined;
  const wake = (): void => {
    seat?.end();
    states.push("awake");
  };
  const heartbeat = new PairHeartbeat({
    env,
    timers: env,
    isLower: false,
    pickConnection: () => undefined,
    onOffer: (_, seatFor) => {
      const sleeper = { intervalMs: 150, wake };
      seat = seatFor(sleeper);
      states.push("asleep");
      return sleeper;
    },
  });
  await world.run(async () => {
    const changes = [{ type: "offer", since: 1, seat: 1, offer: {} as SeatOffer }] as const;
    heartbeat.onBeat({} as MemberConnection, {
      type: "beat",
      from: 7,
      to: 0,
      number: 1,
      echo: 0,
      wantsReply: false,
      changes,
    });
    await new Promise<void>((resolve) => env.after(500, resolve));
  });
  equal(states.join(), "asleep,awake");
});
