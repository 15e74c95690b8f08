import { deepEqual, equal, ok } from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "../../test/support/property.ts";
import { CLOSE } from "../wire/index.ts";
import { DialBackoff, type RetryReason, retryReasonOf } from "./dial-backoff.ts";

/** The shortest and the longest wait after each of `count` consecutive ends. */
function waits(ended: RetryReason, count: number): readonly (readonly [number, number])[] {
  const ofRandom = (random: number): number[] => {
    const backoff = new DialBackoff(() => random);
    return Array.from({ length: count }, () => {
      backoff.onEnded(ended, 0);
      return backoff.notBeforeMs;
    });
  };
  const longest = ofRandom(1);
  return ofRandom(0).map((shortest, i) => [shortest, longest[i] as number]);
}

describe("waits between tries", () => {
  const rows: readonly [ended: RetryReason, waits: readonly (readonly [number, number])[]][] = [
    [
      "outage",
      [
        [100, 250],
        [200, 500],
        [400, 1_000],
        [800, 2_000],
        [1_600, 4_000],
        [3_200, 8_000],
        [5_000, 10_000],
        [5_000, 10_000],
      ],
    ],
    [
      "introduction",
      [
        [50, 100],
        [100, 200],
        [200, 400],
        [400, 800],
        [800, 1_600],
        [1_000, 2_000],
        [1_000, 2_000],
      ],
    ],
    [
      "capacity",
      [
        [250, 1_000],
        [250, 1_000],
        [250, 1_000],
      ],
    ],
    [
      "early-refusal",
      [
        [100, 250],
        [200, 500],
        [400, 1_000],
      ],
    ],
    [
      "refusal",
      [
        [5_000, 7_500],
        [10_000, 15_000],
        [20_000, 30_000],
        [30_000, 60_000],
        [30_000, 60_000],
      ],
    ],
    [
      "stale",
      [
        [1_000, 2_000],
        [1_000, 2_000],
      ],
    ],
    [
      "restart",
      [
        [1_000, 1_500],
        [1_000, 1_500],
      ],
    ],
  ];
  for (const [ended, expected] of rows) {
    it(`after an end that means ${ended}`, () => deepEqual(waits(ended, expected.length), expected));
  }

  it("stay within bounds after any number of failures", () => {
    const [shortest, longest] = waits("outage", 5_000).at(-1) as [number, number];
    deepEqual([shortest, longest], [5_000, 10_000]);
  });

  it("start over when another kind of end comes", () => {
    const backoff = new DialBackoff(() => 1);
    for (let i = 0; i < 10; i += 1) backoff.onEnded("outage", 0);
    backoff.onEnded("refusal", 0);
    equal(backoff.notBeforeMs, 7_500);
    equal(backoff.failures, 11);
  });

  it("grow for each kind of end, so that who changes the reason does not set the pace", () => {
    const backoff = new DialBackoff(() => 0);
    for (let i = 0; i < 10; i += 1) {
      backoff.onEnded("outage", 0);
      backoff.onEnded("introduction", 0);
    }
    equal(backoff.notBeforeMs, 1_000);
    backoff.onEnded("outage", 0);
    equal(backoff.notBeforeMs, 5_000);
    backoff.onChange("life", 0);
    backoff.onEnded("introduction", 0);
    equal(backoff.notBeforeMs, 50);
  });

  it("start over after a link that was accepted, but not if it ended at once", () => {
    const backoff = new DialBackoff(() => 1);
    for (let i = 0; i < 3; i += 1) backoff.onEnded("outage", 0);
    backoff.onAccepted(0);
    equal(backoff.failures, 0);
    backoff.onEnded("outage", 999);
    equal(backoff.notBeforeMs, 999 + 2_000);
    equal(backoff.failures, 4);
    backoff.onAccepted(5_000);
    backoff.onEnded("outage", 6_000);
    equal(backoff.notBeforeMs, 6_000 + 250);
    equal(backoff.failures, 1);
  });

  it("are cut short by changes that may help, and by no others", () => {
    const cut = (ended: RetryReason): string[] =>
      (["life", "entry", "self"] as const).filter((change) => {
        const backoff = new DialBackoff(() => 1);
        backoff.onEnded(ended, 0);
        const beforeMs = backoff.notBeforeMs;
        backoff.onChange(change, -1_000);
        ok(backoff.notBeforeMs === beforeMs || backoff.notBeforeMs === -750);
        return backoff.notBeforeMs < beforeMs;
      });
    deepEqual(cut("outage"), ["life"]);
    deepEqual(cut("introduction"), ["life"]);
    deepEqual(cut("capacity"), ["life"]);
    deepEqual(cut("stale"), ["life", "entry"]);
    deepEqual(cut("restart"), ["life", "entry"]);
    deepEqual(cut("early-refusal"), ["life", "entry", "self"]);
    deepEqual(cut("refusal"), ["life", "entry", "self"]);
  });

  it("are never made longer by a change, nor as short as nothing", () => {
    const change = fc.constantFrom("life" as const, "entry" as const, "self" as const);
    fc.assert(
      fc.property(fc.array(fc.tuple(change, fc.nat(3_000))), fc.nat(99), (changes, percent) => {
        const backoff = new DialBackoff(() => percent / 100);
        backoff.onEnded("refusal", 0);
        let beforeMs = backoff.notBeforeMs;
        let nowMs = 0;
        for (const [what, laterMs] of changes) {
          nowMs += laterMs;
          backoff.onChange(what, nowMs);
          ok(backoff.notBeforeMs <= beforeMs && backoff.notBeforeMs >= 50);
          beforeMs = backoff.notBeforeMs;
        }
      }),
    );
  });

  it("are cut short by the peer's entry the less, the more often that was in vain", () => {
    const backoff = new DialBackoff(() => 0);
    const cut = (change: "entry" | "self"): number => {
      backoff.onEnded("refusal", 0);
      backoff.onChange(change, 0);
      return backoff.notBeforeMs;
    };
    deepEqual([cut("entry"), cut("entry"), cut("entry")], [50, 100, 200]);
    deepEqual([cut("self"), cut("self")], [50, 50], "our own changes are no doing of the peer's");
    for (let i = 0; i < 50; i += 1) cut("entry");
    equal(cut("entry"), 3_200);
    backoff.onAccepted(0);
    backoff.onEnded("refusal", 1_000);
    backoff.onChange("entry", 1_000);
    equal(backoff.notBeforeMs, 1_050);
  });

  it("are cut short by a peer that restarts all the time as little as by one that changes its entry", () => {
    const backoff = new DialBackoff(() => 0);
    const cutAt = (nowMs: number): number => {
      backoff.onEnded("refusal", nowMs);
      backoff.onChange("life", nowMs);
      return backoff.notBeforeMs - nowMs;
    };
    deepEqual([cutAt(0), cutAt(1), cutAt(2), cutAt(3)], [50, 50, 100, 200]);
    equal(cutAt(20_000), 50, "one that lived for ten seconds began anew");
  });

  it("are not cut short by a peer that is dropped again and again", () => {
    const backoff = new DialBackoff(() => 0);
    const drop = (): number => {
      backoff.onAccepted(0);
      backoff.onDropped(0);
      return backoff.notBeforeMs;
    };
    deepEqual([drop(), drop(), drop()], [50, 100, 200]);
    for (let i = 0; i < 50; i += 1) drop();
    equal(drop(), 3_200);
    backoff.onAccepted(0);
    backoff.onDropped(1_000);
    equal(backoff.notBeforeMs, 1_050);
  });

  it("grow on while changes cut them short: entries change every minute", () => {
    const backoff = new DialBackoff(() => 1);
    for (let i = 0; i < 4; i += 1) {
      backoff.onEnded("refusal", 0);
      backoff.onChange("entry", 0);
    }
    backoff.onEnded("refusal", 0);
    equal(backoff.notBeforeMs, 60_000);
  });
});

describe("ends of links", () => {
  it("mean what they say", () => {
    const meant = (code: number): RetryReason => retryReasonOf(code);
    equal(meant(CLOSE.unknownPeer), "introduction");
    equal(meant(CLOSE.streamNoCapacity), "capacity");
    equal(meant(CLOSE.streamNotFound), "stale");
    equal(meant(CLOSE.gracefulShutdown), "restart");
    for (const code of [CLOSE.streamNotAllowed, CLOSE.streamMismatch, CLOSE.protocolViolation])
      equal(meant(code), "refusal");
    for (const code of [CLOSE.streamTooSlow, CLOSE.unexpectedClose, CLOSE.cancelled, 0, -1, 99_999])
      equal(meant(code), "outage");
  });
});
