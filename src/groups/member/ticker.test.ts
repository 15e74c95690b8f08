import { ok } from "node:assert/strict";
import { test } from "node:test";
import { Scope, VirtualWorld } from "../../env/index.ts";
import { TICK_MS } from "../driver/ticks.ts";
import { Ticker, type TickerOptions } from "./ticker.ts";

interface Rig {
  readonly ticker: Ticker;
  readonly member: { isBusy: boolean };
  /** The time that the duties have been told of, and what they do next. */
  readonly duties: { ms: number; run: () => void };
  readonly sleep: (ms: number) => Promise<void>;
}

/** Plays with the ticker of a member that has been idle for 20 s, and hibernates. Its next duties are due at 30 s. */
async function hibernating(play: (rig: Rig) => Promise<void>): Promise<void> {
  const world = new VirtualWorld({ seed: 1 });
  const env = world.env("ada");
  const sleep = (ms: number): Promise<void> => new Promise((resolve) => env.after(ms, resolve));
  const setAsleep = (isAsleep: boolean): void => {
    if (hibernation.isAsleep === isAsleep) return;
    hibernation.isAsleep = isAsleep;
    ticker.onHibernation();
  };
  const hibernation = { isAsleep: false, wake: (): void => setAsleep(false) };
  const member = { isBusy: false, raftNode: { hibernation, driver: {}, isSteady: true, tickRaft: () => {} } };
  const duties = { ms: 0, run: () => {} };
  const ticker: Ticker = new Ticker({
    env,
    timers: env,
    scope: new Scope(env, (cause) => world.fail(cause as Error)),
    member,
    groupCount: () => 1,
    timing: { heartbeatIntervalMs: 150 },
    onDuties: (count: number) => {
      duties.ms += count * TICK_MS;
      duties.run();
    },
  } as unknown as TickerOptions);
  await world.run(async () => {
    ticker.restart();
    await sleep(3_000);
    setAsleep(true);
    await sleep(17_000);
    await play({ ticker, member, duties, sleep });
  });
}

test("`wake` makes the duties catch up even right after a `stir`, so that no new timeout is charged with the sleep", () =>
  hibernating(async ({ ticker, duties }) => {
    ticker.markActive();
    ticker.wake();
    ok(duties.ms >= 20_000, `the duties last ran at ${duties.ms} ms`);
  }));

test("a hibernating member ticks again if its duties make it busy", () =>
  hibernating(async ({ member, duties, sleep }) => {
    duties.run = () => {
      member.isBusy = true;
    };
    await sleep(11_000);
    ok(duties.ms >= 31_000 - TICK_MS, `the duties last ran at ${duties.ms} ms`);
  }));
