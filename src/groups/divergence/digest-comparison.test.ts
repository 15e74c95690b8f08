import { deepEqual, equal } from "node:assert/strict";
import { describe, it } from "node:test";
import { peer } from "../../../test/support/groups/kit.ts";
import type { PeerId } from "../../identity/index.ts";
import { TICK_MS } from "../driver/ticks.ts";
import { type Difference, DigestComparison, type OwnDigest } from "./digest-comparison.ts";
import { RecentDigests } from "./recent-digests.ts";

const [ADA, BOB, CYD, DAN, EVE] = ["ada", "bob", "cyd", "dan", "eve"].map(peer) as [
  PeerId,
  PeerId,
  PeerId,
  PeerId,
  PeerId,
];

/** Ada leads; of the others each position's digest comes with a report. */
class Bench {
  readonly found: Difference[] = [];
  readonly own = new RecentDigests<OwnDigest>();
  readonly differences: DigestComparison;

  constructor(voters: readonly PeerId[]) {
    this.differences = new DigestComparison({
      self: ADA,
      own: this.own,
      voters: () => voters,
      isHistoryChanged: () => false,
      onDifference: (difference) => this.found.push(difference),
    });
  }

  apply(position: number, digest: number, name = "sell"): void {
    this.own.add({ position, isState: false, digest, name });
  }

  report(from: PeerId, position: number, digest: number, repairs = 0): void {
    this.differences.onReport(from, repairs, [{ position, isState: false, digest }]);
  }

  compareStates(position: number, digests: ReadonlyMap<PeerId, number>): void {
    for (const [from, digest] of digests) {
      if (from === ADA) this.own.add({ position, isState: true, digest, name: "(state)" });
      else this.differences.onReport(from, 0, [{ position, isState: true, digest }]);
    }
  }

  /** As time passes: compares once a second. */
  pass(seconds: number): void {
    for (let ms = 0; ms < seconds * 1_000; ms += TICK_MS) {
      this.differences.tick(1);
      if (ms % 1_000 === 0) this.differences.compare();
    }
  }
}

describe("differences between replicas", () => {
  it("name the positions, the commands and the sides, a majority first", () => {
    const bench = new Bench([ADA, BOB, CYD]);
    bench.apply(1, 10);
    bench.apply(2, 20, "buy");
    for (const position of [1, 2]) bench.report(BOB, position, 99);
    for (const position of [1, 2]) bench.report(CYD, position, position * 10);
    bench.pass(4);
    deepEqual(bench.found, [
      {
        positions: [1, 2],
        commands: ["sell", "buy"],
        sides: [[ADA, CYD], [BOB]],
        hasMajority: true,
        isOpen: false,
        isState: false,
      },
    ]);
  });

  it("wait for missing reports, and for the leader to apply the command", () => {
    const bench = new Bench([ADA, BOB, CYD]);
    bench.report(BOB, 1, 99);
    bench.pass(5);
    bench.apply(1, 10);
    bench.pass(2);
    equal(bench.found.length, 0);
    bench.report(CYD, 1, 99);
    bench.pass(2);
    deepEqual(bench.found[0]?.sides, [[BOB, CYD], [ADA]]);
  });

  it("are decided at the position for which the most voters have a result", () => {
    const bench = new Bench([ADA, BOB, CYD, DAN, EVE]);
    for (const position of [1, 2]) {
      bench.apply(position, 10);
      for (const from of [BOB, CYD]) bench.report(from, position, 99);
    }
    bench.report(DAN, 2, 99);
    bench.pass(4);
    deepEqual(bench.found[0]?.sides, [[BOB, CYD, DAN], [ADA]]);
    equal(bench.found[0]?.hasMajority, true);
  });

  it("do not count non-voters towards a majority", () => {
    const bench = new Bench([ADA, BOB]);
    bench.apply(1, 10);
    for (const from of [BOB, CYD, EVE]) bench.report(from, 1, 99);
    bench.pass(4);
    equal(bench.found[0]?.hasMajority, false);
  });

  it("are reported once in ten minutes for the same side, but again immediately after a repair", () => {
    const bench = new Bench([ADA, BOB, CYD]);
    const differ = (position: number, repairs: number): void => {
      bench.apply(position, 10);
      bench.report(BOB, position, 99, repairs);
      bench.report(CYD, position, 10);
      bench.pass(4);
    };
    differ(1, 0);
    differ(2, 0);
    equal(bench.found.length, 1);
    differ(3, 1);
    equal(bench.found.length, 2);
    bench.pass(600);
    differ(4, 1);
    equal(bench.found.length, 3);
  });

  it("are open while voters lack the results that could decide, until the states are compared", () => {
    const bench = new Bench([ADA, BOB, CYD]);
    bench.apply(1, 10);
    bench.report(BOB, 1, 99);
    bench.pass(4);
    deepEqual(
      bench.found.map(({ hasMajority, isOpen }) => ({ hasMajority, isOpen })),
      [{ hasMajority: false, isOpen: true }],
    );
    // More of the same is not told again.
    bench.apply(2, 20);
    bench.report(BOB, 2, 99);
    bench.pass(4);
    equal(bench.found.length, 1);
    bench.compareStates(
      2,
      new Map([
        [ADA, 10],
        [BOB, 99],
        [CYD, 10],
      ]),
    );
    bench.pass(4);
    deepEqual(bench.found[1]?.sides, [[ADA, CYD], [BOB]]);
    equal(bench.found[1]?.hasMajority, true);
  });

  it("are reported once while a deciding voter is away, and are decided when it is back", () => {
    const bench = new Bench([ADA, BOB, CYD]);
    const digests: [PeerId, number][] = [
      [ADA, 10],
      [BOB, 99],
    ];
    for (const position of [1, 2, 3]) {
      bench.compareStates(position, new Map(digests));
      bench.pass(4);
    }
    equal(bench.found.length, 1);
    bench.compareStates(4, new Map([...digests, [CYD, 99]]));
    bench.pass(4);
    deepEqual(
      bench.found.map(({ hasMajority, isOpen }) => ({ hasMajority, isOpen })),
      [
        { hasMajority: false, isOpen: true },
        { hasMajority: true, isOpen: false },
      ],
    );
    deepEqual(bench.found[1]?.sides, [[BOB, CYD], [ADA]]);
  });

  it("are not looked for between replicas that agree", () => {
    const bench = new Bench([ADA, BOB, CYD]);
    for (let position = 1; position < 5_000; position++) {
      bench.apply(position, position);
      for (const from of [BOB, CYD]) bench.report(from, position, position);
      if (position % 100 === 0) bench.pass(1);
    }
    equal(bench.found.length, 0);
  });
});

describe("digests of a large state", () => {
  const state = (digest: number) => ({ position: 1, isState: true, digest });

  it("are compared even if thousands of results follow before the last one arrives", () => {
    const bench = new Bench([ADA, BOB, CYD]);
    bench.own.add({ ...state(10), name: "(state)" });
    bench.differences.onReport(BOB, 0, [state(10)]);
    for (let position = 2; position < 10_000; position++) {
      bench.apply(position, 1);
      bench.report(BOB, position, 1);
    }
    bench.differences.onReport(CYD, 0, [state(99)]);
    bench.pass(4);
    deepEqual(bench.found[0]?.sides, [[ADA, BOB], [CYD]]);
  });

  it("wait for a slower voter whose digest decides, but not forever", () => {
    const [decided, open] = [new Bench([ADA, BOB, CYD]), new Bench([ADA, BOB, CYD])];
    for (const bench of [decided, open]) {
      bench.own.add({ ...state(10), name: "(state)", tookMs: 1_000 });
      bench.differences.onReport(BOB, 0, [state(99)]);
      bench.pass(10);
      equal(bench.found.length, 0);
    }
    decided.differences.onReport(CYD, 0, [state(99)]);
    decided.pass(1);
    deepEqual(decided.found[0]?.sides, [[BOB, CYD], [ADA]]);
    open.pass(15);
    equal(open.found[0]?.isOpen, true);
  });
});
