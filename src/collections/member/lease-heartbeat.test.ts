import { equal } from "node:assert/strict";
import { test } from "node:test";
import { VirtualWorld } from "../../env/index.ts";
import { LeaseHeartbeat, readClocks } from "./lease-heartbeat.ts";

test("a lease is kept while each renewal waits for half of it behind other writes", async () => {
  const world = new VirtualWorld({ seed: 1 });
  const env = world.env("ada");
  const sleep = (ms: number) => new Promise<void>((resolve) => env.after(ms, resolve));
  await world.run(async () => {
    let isLost = false;
    const heartbeat: LeaseHeartbeat = new LeaseHeartbeat({
      env,
      async renew() {
        const sent = readClocks(env);
        await sleep(2_500);
        heartbeat.record(sent);
        return true;
      },
      held: () => [],
      onSilent() {
        isLost = true;
      },
    });
    heartbeat.record(readClocks(env));
    heartbeat.renewed.add(5_000);
    heartbeat.hold(5_000);
    await sleep(20_000);
    heartbeat.stop();
    equal(isLost, false);
  });
});
