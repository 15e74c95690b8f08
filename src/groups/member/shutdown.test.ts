import { deepEqual, equal } from "node:assert/strict";
import { it } from "node:test";
import { type Env, Scope, silentLogger, VirtualWorld } from "../../env/index.ts";
import { Shutdown, type ShutdownOptions } from "./shutdown.ts";

function newShutdown(env: Env, onEnd: (shutdown: Shutdown) => void): Shutdown {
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
    onEnd: () => onEnd(shutdown),
  });
  return shutdown;
}

it("`onEnd` sees the shutdown in flight, whether the member stops, leaves or closes", async () => {
  const seen: boolean[] = [];
  const world = new VirtualWorld({ seed: 1 });
  await world.run(async () => {
    const env = world.env("a");
    const newEnding = (): Shutdown => newShutdown(env, ({ isInFlight }) => seen.push(isInFlight));
    newEnding().stop(new Error("the disk is gone"));
    await newEnding().leave(1_000);
    await newEnding().close();
  });
  deepEqual(seen, [true, true, true]);
});

it("a member shuts down once if a listener closes it while it stops", async () => {
  const world = new VirtualWorld({ seed: 1 });
  await world.run(async () => {
    const closes: Promise<void>[] = [];
    const shutdown = newShutdown(world.env("a"), (stopping) => closes.push(stopping.close()));
    shutdown.stop(new Error("the disk is gone"));
    await closes[0];
    equal(closes.length, 1);
    equal(await shutdown.closed, shutdown.failure);
  });
});
