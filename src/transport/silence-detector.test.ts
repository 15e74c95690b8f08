import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { VirtualWorld } from "../env/index.ts";
import type { Link } from "../wire/index.ts";
import { SilenceDetector } from "./silence-detector.ts";

const newDetector = () => new SilenceDetector<string>(new VirtualWorld({ seed: 1 }).env("ada"), () => {});

test("only consecutive quiet checks count", () => {
  const detector = newDetector();
  for (const quiet of [
    ["a", "b", "c", "d"],
    ["a", "c", "d"],
    ["a", "b", "d"],
  ])
    detector.countCheck(quiet);
  detector.reset("d");
  deepEqual(
    [..."abcd"].map((subject) => detector.quietChecksOf(subject)),
    [3, 1, 0, 0],
  );
});

test("a poll reports a new link and new bytes once", () => {
  const detector = newDetector();
  const link = { receivedBytes: 0 };
  const pollTwice = () => [detector.pollLink(link as Link), detector.pollLink(link as Link)];
  deepEqual(pollTwice(), [true, false]);
  link.receivedBytes++;
  deepEqual(pollTwice(), [true, false]);
});

test("a check runs once however often it is scheduled, and can be scheduled again after a cancellation", async () => {
  const world = new VirtualWorld({ seed: 1 });
  const env = world.env("ada");
  const sleep = () => new Promise<void>((resolve) => env.after(2_000, resolve));
  let checks = 0;
  const detector = new SilenceDetector(env, () => checks++);
  await world.run(async () => {
    detector.scheduleCheck();
    detector.cancelCheck();
    await sleep();
    equal(checks, 0);
    detector.scheduleCheck();
    detector.scheduleCheck();
    await sleep();
    equal(checks, 1);
  });
});
