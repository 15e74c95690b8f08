import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { delayOf, extremesOf, minutesOf, pathsOf, twoDigitsOf } from "./plot.ts";

test("a line has a gap where nothing is known, and an isolated value gets a short line", () => {
  const { line, area } = pathsOf([0, 10, null, null, 5, null, 0, 0, 0, 0], { from: 0, to: 1 });
  equal(line, "M50.0 100.0L150.0 0.0M450.0 50.0h100.0M650.0 100.0L750.0 100.0L850.0 100.0L950.0 100.0");
  equal(area.match(/M/g)?.length, 3);
});

test("a line of zeros is at the bottom, and a line without values is not drawn", () => {
  equal(pathsOf([0, 0], { from: 0, to: 0.5 }).line, "M125.0 100.0L375.0 100.0");
  deepEqual(pathsOf([null], { from: 0, to: 1 }), { line: "", area: "" });
});

test("a text has the latest value unless it is old, the highest one, and the mean of each minute", () => {
  deepEqual(extremesOf([3, 9, 4, null]), { last: 4, most: 9 });
  deepEqual(extremesOf([3, 9, 4, null, null, null]), { last: undefined, most: 9 });
  equal(extremesOf([null]), undefined);
  deepEqual(minutesOf([1, 3, null, null, 7], 30_000), [2, null, 7]);
});

test("a small peak is not rounded to 0", () => {
  deepEqual([0, 0.0167, 0.2, 3].map(twoDigitsOf), ["0", "0.017", "0.2", "3"]);
  deepEqual([0, 0.04, 0.25, 1_500].map(delayOf), ["0.0 ms", "0.04 ms", "0.3 ms", "1.5 s"]);
});
