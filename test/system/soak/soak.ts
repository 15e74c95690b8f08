// The schedule of a run.
import { setTimeout as sleep } from "node:timers/promises";
import { freePortRange } from "../../support/children.ts";
import { install } from "./install.ts";
import type { Sample } from "./sample.ts";
import { PORTS, Service } from "./service.ts";

export interface Plan {
  readonly durationMs: number;
  readonly isSteady: boolean;
}

export async function soak(
  folder: string,
  { durationMs, isSteady }: Plan,
  onSample: (sample: Sample) => void,
): Promise<void> {
  await using service = new Service(folder, await install(folder), await freePortRange(PORTS), isSteady);
  await service.start();
  const startMs = performance.now();
  const elapsedMs = (): number => performance.now() - startMs;

  async function repeat(pauseMs: number, step: (round: number) => Promise<void>): Promise<void> {
    for (let round = 0; elapsedMs() + pauseMs < durationMs; round++) await sleep(pauseMs).then(() => step(round));
  }

  // A short run has shorter pauses, so that each of its quarters has enough of everything.
  const pauseMs = Math.min(15_000, durationMs / 60);
  const sample = async (): Promise<void> =>
    onSample({ seconds: Math.round(Math.min(elapsedMs(), durationMs) / 1_000), ...(await service.sample()) });
  await Promise.all([
    repeat(pauseMs, sample),
    repeat(2 * pauseMs, (round) => service.observe(round)),
    repeat(8 * pauseMs, (round) => service.restart(round)),
  ]);
  // The last restart may have ended after the last sample.
  await sample();
}
