import { deepEqual } from "node:assert/strict";
import { it } from "node:test";
import { Scope, silentLogger, VirtualWorld } from "../../env/index.ts";
import { Shutdown, type ShutdownOptions } from "./shutdown.ts";

it("`onEnd` sees the shutdown in flight, whether the member stops, leaves or closes", async () => {
  const seen: boolean[] = [];
  const world = new VirtualWorld({ seed: 1 });
  await world.run(async () => {
    const env = world.env("a");
    const newEnding = (): Shutdown => {
      const shutdown: Shutdown = new Shutdown({
        env,
        name: "orders",
        logger: silentLogger,
        isDurable: true,
        scope: new Scope(env, () => {}),
        connections: { close: async () => {} } as unknown as ShutdownOptions["connections"],
        leaveProtocol: {
          leave: async () => {},
          handOver: async () => {},
          recordProgress: async () => {},
        } as unknown as ShutdownOptions["leaveProtocol"],
        closeProtocol: {
          announce: () => {},
          onRecorded: () => {},
          stayWhileNeeded: async () => {},
        } as unknown as ShutdownOptions["closeProtocol"],
        storage: () => undefined,
        onEnd: () => seen.push(shutdown.isInFlight),
      });
      return shutdown;
    };
    newEnding().stop(new Error("the disk is gone"));
    await newEnding().leave(1_000);
    await newEnding().close();
  });
  deepEqual(seen, [true, true, true]);
});
