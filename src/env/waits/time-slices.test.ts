import { deepEqual, equal, ok } from "node:assert/strict";
import { describe, it } from "node:test";
import { clockOf } from "../env.ts";
import { Slices } from "./time-slices.ts";

/** An event loop whose clock advances only by what the test does. */
class Loop {
  nowUs = 0;
  readonly clock = clockOf({ monotonicUs: () => this.nowUs, wallMs: () => 0 });

  /**
   * Runs one slice of endless work.
   *
   * @returns its steps
   */
  slice(slices: Slices, stepUs: number, pauseMs = 0): number {
    let steps = 0;
    const step = (): boolean => {
      this.nowUs += stepUs;
      steps++;
      return false;
    };
    slices.run(step, pauseMs);
    return steps;
  }

  /** The milliseconds that all of `works` take in each tick, after the application took `applicationMs`. */
  ticks(works: readonly Slices[], applicationMs: readonly number[]): number[] {
    return applicationMs.map((ms) => {
      this.nowUs += ms * 1_000;
      return works.reduce((sum, slices) => sum + this.slice(slices, 500) / 2, 0);
    });
  }
}

describe("a slice", () => {
  it("ends after 1.5 ms, with the step that is running then", () => {
    const loop = new Loop();
    const steps = [500, 1_400, 50_000].map((stepUs) => loop.slice(new Slices(loop.clock), stepUs));
    deepEqual(steps, [3, 2, 1]);
  });

  it("ends by time however short its steps are, and by their number if the clock stands still", () => {
    const loop = new Loop();
    equal(loop.slice(new Slices(loop.clock), 1), 1_500);
    equal(loop.slice(new Slices(loop.clock), 0), 256);
  });

  it("grows with a series of long ticks, and shrinks again after them", () => {
    const loop = new Loop();
    deepEqual(
      loop.ticks([new Slices(loop.clock)], [0, 1, 40, 500, 500, 5_000, 5_000, 1]),
      [1.5, 1.5, 10, 30, 125, 125, 250, 1.5],
    );
  });

  it("earns nothing from a pause, or from the time in which there was no work", () => {
    const loop = new Loop();
    const slices = new Slices(loop.clock);
    loop.slice(slices, 500, 100);
    deepEqual(loop.ticks([slices], [100]), [1.5]);
    ok(slices.run(() => true));
    deepEqual(loop.ticks([slices], [1_000]), [1.5]);
  });

  it("does not grow because of other slices, and shares what the application's time earns with them", () => {
    const loop = new Loop();
    const works = Array.from({ length: 10 }, () => new Slices(loop.clock));
    deepEqual(loop.ticks(works, [0, 0, 0, 400, 400]), [15, 15, 15, 100, 100]);
  });
});
