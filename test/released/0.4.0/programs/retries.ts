// Written against version 0.4.0. Later versions must compile and run it unchanged.
import { defineQueue, type ScheduleInfo } from "mosaik";
import { localCollections } from "mosaik/testing";

const shop = localCollections();
const mail = shop.collection(defineQueue<string>("mail", { keepDoneCount: 10, keepFailedCount: 10 }));
const keys = new Set<string>();
const failures: boolean[] = [];
await mail.pause({ forMs: 1_000 });
await mail.add("ada", { id: "welcome", attempts: 2, backoffMs: 0 });
mail.work(
  (job) => {
    keys.add(job.idempotencyKey);
    throw Object.assign(new Error("down"), { code: "E_BUSY" });
  },
  { onFailed: (_job, _error, { isLastAttempt }) => failures.push(isLastAttempt) },
);
await shop.advance(2_000);
await shop.when.matches(() => mail.counts.failed === 1);

const reports = shop.collection(defineQueue<null>("reports"));
const hourly = reports.schedule("hourly", 3_600_000, null, { attempts: 1 });
await shop.when.matches(() => reports.schedules().length === 1);
const [schedule]: readonly ScheduleInfo[] = reports.schedules();
await hourly.close();
await reports.unschedule("hourly");

console.log(`${mail.get("welcome")?.failure?.code} ${failures}, ${keys.size} key`);
console.log(`${schedule?.id}, then ${reports.schedules().length}`);
await shop.close();
