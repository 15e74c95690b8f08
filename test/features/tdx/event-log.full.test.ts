/** The event log and the quote of one real TDX guest, from the folder that MOSAIK_TDX_SAMPLES names. */
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { extendedRegister, firmwareEvents } from "../../../src/tdx/measure/measured-boot-events.ts";
import { parseQuote } from "../../../src/tdx/quote/index.ts";
import { EVENT_TYPE, parseEventLog } from "./event-log.ts";
import { sample } from "./samples.ts";

const eventsOf = (rtMr: number) =>
  parseEventLog(sample("cos-113-event-log")).filter(({ register }) => register === rtMr + 1);

test("a real event log replays to RTMR0, RTMR1 and RTMR2 of its quote", () => {
  const { measurements } = parseQuote(sample("cos-113-quote"));
  for (const number of [0, 1, 2] as const)
    equal(extendedRegister(eventsOf(number).map(({ sha384 }) => sha384)), measurements[`rtMr${number}`]);
});

test("a real firmware's own events in RTMR1 are the calculated ones", () => {
  // This guest booted from a disk, so its other events are a partition table and two boot loaders.
  const own = eventsOf(1).filter(({ type }) => type === EVENT_TYPE.action || type === EVENT_TYPE.separator);
  deepEqual(
    own.map(({ sha384 }) => sha384),
    firmwareEvents(true),
  );
});
