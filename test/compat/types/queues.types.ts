// What the compiler must infer, and what it must reject. Checked by tsc; nothing here runs.
import { z } from "zod";
import { type CollectionGroup, defineList, defineMap, defineQueue } from "../../../src/index.ts";

type Equal<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false;
function same<A, B>(_proof: Equal<A, B>): void {}

const Emails = defineQueue("emails", { schema: z.object({ to: z.string(), locale: z.string().default("en") }) });
const Parts = defineQueue<number, string, { seconds: number }>("parts");

export async function queues(group: CollectionGroup): Promise<void> {
  const [emails, parts] = [group.collection(Emails), group.collection(Parts)];
  const sums = group.collection(defineMap<string, number>("sums"));
  await emails.add({ to: "ada" });
  // @ts-expect-error `to` is missing
  await emails.add({ locale: "de" });
  emails.work(async (job) => {
    same<typeof job.value, { to: string; locale: string }>(true);
    await job.finish((on) => on(sums).increment("sent"));
    // @ts-expect-error a transaction is synchronous
    await job.finish(async () => {});
  });

  parts.work(async (job) => {
    same<typeof job.progress, { seconds: number } | undefined>(true);
    // @ts-expect-error the progress has the wrong type
    await job.save(1);
    return job.finish(() => "file");
  });
  // @ts-expect-error the result is missing
  parts.work(() => {});
  const result = await parts.run(1, { after: [(await emails.add({ to: "ada" })).result] });
  same<typeof result, string>(true);
  // @ts-expect-error `run` cannot replace a job
  await parts.run(1, { id: "a", replace: true });

  const part = parts.get("a");
  // @ts-expect-error only a done job has a result
  part?.result;
  if (part?.state === "done") same<typeof part.result, string>(true);
  if (part?.state === "failed") same<typeof part.failure.reason, string>(true);

  parts.follow(group.collection(defineList<number>("numbers")));
  // @ts-expect-error the list's items are not the queue's values
  parts.follow(group.collection(defineList<string>("texts")));
  // @ts-expect-error `run` cannot be part of a transaction
  await group.transaction((on) => void on(parts).run(1));
  // @ts-expect-error a read-only queue has no workers
  group.collection(Parts, { readOnly: true }).work(() => "file");
}
