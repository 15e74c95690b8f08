// Emails with retries, a rate limit for all workers, a debounce, a nightly job, and a graceful shutdown.
import { Cron } from "croner";
import { defineQueue, Network, Rejection } from "mosaik";
import { z } from "zod";

const Emails = defineQueue("emails", {
  schema: z.object({ to: z.email(), template: z.string(), locale: z.string().default("en") }),
  limit: { rate: { count: 100, perMs: 1_000 } },
});

const network = await Network.fromEnv("shop");
const emails = network.collections.join("shop", { expect: 3 }).collection(Emails);

emails.work(
  async (job) => {
    const response = await fetch("http://mailer.internal/send", {
      method: "POST",
      body: JSON.stringify(job.value),
      signal: job.signal,
    });
    if (response.status === 429) throw job.postpone(30_000); // uses up no attempt
    if (response.status === 422) throw new Rejection("bad-address"); // no retry helps
    if (!response.ok) throw new Error(`the mailer says ${response.status}`);
  },
  { concurrency: 20, attempts: 8, attemptTimeoutMs: 30_000 },
);

// Every node opens the schedule, and each night has one job.
const night = new Cron("0 3 * * *", { timezone: "Europe/Zurich" });
emails.schedule("report", (after) => night.nextRun(after), { to: "boss@example.org", template: "report" });

// One mail, five minutes after the last change.
await emails.add(
  { to: "ada@example.org", template: "profile-changed" },
  { id: "profile/ada", replace: true, delayMs: 300_000 },
);

for (const job of emails.jobs("failed")) if (job.failure?.reason === "error") await emails.retry(job.id);

process.once("SIGTERM", () => void network.close()); // running jobs end, or are handed back
