import assert from "node:assert/strict";
import { test } from "node:test";
import { announceMsOf, antiEntropyMsOf, DEFAULT_SETTINGS } from "./settings.ts";

test("peers of a large network announce themselves less often, but before 0.1.0 peers forget them", () => {
  const rows: readonly [peers: number, announceMs: number][] = [
    [0, 45_000],
    [64, 45_000],
    [128, 90_000],
    [300, 120_000],
    [10_000, 120_000],
  ];
  for (const [peers, expected] of rows) assert.equal(announceMsOf(DEFAULT_SETTINGS, peers), expected);
});

test("catalogs are compared less often with each doubling above 32 peers", () => {
  const rows: readonly [peers: number, seconds: number][] = [
    [0, 5],
    [32, 5],
    [33, 10],
    [300, 25],
    [1_000, 30],
  ];
  for (const [peers, seconds] of rows) assert.equal(antiEntropyMsOf(DEFAULT_SETTINGS, peers), seconds * 1_000);
});
