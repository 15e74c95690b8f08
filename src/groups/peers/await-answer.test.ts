import { equal } from "node:assert/strict";
import { it } from "node:test";
import { Scope, VirtualWorld } from "../../env/index.ts";
import { awaitAnswer } from "./await-answer.ts";
import type { MemberConnection } from "./member-connection.ts";

/** How long `awaitAnswer` waits for a peer whose link makes this change each 100 ms, until `untilMs`. */
async function waitedMs(
  change: (link: { receivedBytes: number; isMidFrame: boolean }) => void,
  untilMs: number,
): Promise<number> {
  const world = new VirtualWorld({ seed: 1 });
  return world.run(async () => {
    const env = world.env("ada");
    const scope = new Scope(env, (cause) => world.fail(cause));
    const link = { receivedBytes: 0, isMidFrame: false };
    let isOver = false;
    const step = (): void => {
      if (isOver || env.clock.monotonicUs() >= startUs + untilMs * 1_000) return;
      change(link);
      scope.after(100, step);
    };
    const startUs = env.clock.monotonicUs();
    step();
    await new Promise<void>((onSilence) =>
      awaitAnswer({ link } as MemberConnection, { scope, silentMs: 1_000, onSilence }),
    );
    isOver = true;
    const ms = (env.clock.monotonicUs() - startUs) / 1_000;
    await scope.close();
    return ms;
  });
}

it("the wait for a reply is extended while a long frame is arriving, up to a limit", async () => {
  const silent = (): void => {};
  const heartbeats = (link: { receivedBytes: number }): void => void (link.receivedBytes += 50);
  const longFrame = (link: { receivedBytes: number; isMidFrame: boolean }): void => {
    link.receivedBytes += 1_000;
    link.isMidFrame = true;
  };
  equal(await waitedMs(silent, 5_000), 1_000);
  equal(await waitedMs(heartbeats, 5_000), 1_000);
  equal(await waitedMs(longFrame, 5_050), 7_000);
  equal(await waitedMs(longFrame, 1_000_000), 120_000);
});
