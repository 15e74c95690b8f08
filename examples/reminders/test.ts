// Tests a delay of a day on a virtual clock: node --import tsx examples/reminders/test.ts
import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { Network } from "mosaik";
import { openDatabase } from "mosaik/sqlite";
import { localCollections } from "mosaik/testing";
import { Clinic, DAY_MS, openBookings, Reminders } from "./bookings.ts";

test("a reminder follows its booking", async (t) => {
  const now = Date.now();
  const network = await Network.create("test", { listen: "127.0.0.1:0", expect: 1 });
  const jobs = localCollections({ startMs: now });
  t.after(() => jobs.close().then(() => network.close()));
  const sent: string[] = [];
  const bookings = openBookings(openDatabase(network, Clinic), jobs, async (id) => sent.push(id));
  const reminders = jobs.collection(Reminders);

  await bookings.bookOrMove("ada", now + 9 * DAY_MS);
  await bookings.bookOrMove("ada", now + 2 * DAY_MS);
  await bookings.bookOrMove("bob", now + 2 * DAY_MS);
  await bookings.cancel("bob");
  // Delivery and SQL run in real time, so wait for them before and after advancing the clock.
  await jobs.when.matches(() => reminders.counts.delayed === 2);
  await jobs.advance(DAY_MS);
  await jobs.when.matches(() => reminders.counts.done === 2);
  deepEqual(sent, ["ada"]);
});
