import { openSync, writeSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { defineMap, defineQueue, defineSet } from "../../../../src/collections/index.ts";
import type { CollectionGroup } from "../../../../src/index.ts";
import type { JobsAnswers, JobsQuestion } from "./protocol.ts";

const Jobs = defineQueue<number>("jobs");
const Finishes = defineMap<number, number>("finishes");
/** The first number of each batch that was added. */
const Batches = defineSet<number>("batches");

/** A member's producer and worker. */
export class MemberJobs {
  readonly #group: CollectionGroup;
  #running = 0;

  /** @param startsFile - gets a line whenever a handler starts. All members share it, and `kill -9` loses none of it */
  constructor(group: CollectionGroup, startsFile: string) {
    this.#group = group;
    const starts = openSync(startsFile, "a");
    const finishes = group.collection(Finishes);
    group.collection(Jobs).work(
      async (job) => {
        writeSync(starts, `${job.value}\n`);
        this.#running++;
        try {
          await sleep(job.value % 20);
          await job.finish((on) => void on(finishes).increment(job.value));
        } finally {
          this.#running--;
        }
      },
      // One job may be unlucky enough to lose every worker that is killed.
      { concurrency: 100, leaseMs: 5_000, attempts: 100 },
    );
  }

  async answer(asked: JobsQuestion): Promise<JobsAnswers[JobsQuestion["ask"]]> {
    const group = this.#group;
    const [jobs, finishes, batches] = [group.collection(Jobs), group.collection(Finishes), group.collection(Batches)];
    switch (asked.ask) {
      case "add-jobs":
        await group.transaction((on) => {
          if (batches.has(asked.from)) return;
          on(batches).add(asked.from);
          for (let number = asked.from; number < asked.to; number++) on(jobs).add(number);
        });
        return null;
      case "job-progress": {
        const { waiting, delayed, blocked, running, failed } = jobs.counts;
        const open = waiting + delayed + blocked + running;
        return { isLeader: group.isLeader, finished: finishes.size, open, failed, running: this.#running };
      }
      case "job-finishes":
        await group.sync({ timeoutMs: 30_000 });
        return Array.from({ length: asked.count }, (_, number) => finishes.get(number) ?? 0);
    }
  }
}
