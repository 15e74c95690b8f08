// The slices of a search for jobs.
import { deepEqual, equal } from "node:assert/strict";
import { internalsOf, type JobSearch } from "../../../src/collections/index.ts";
import { idempotencyKeyOf } from "../../../src/collections/queue/idempotency-key.ts";
import { SEARCH_SLICE, searchJobs } from "../../../src/collections/queue/job-search.ts";
import { KIND } from "../../../src/collections/state/index.ts";
import type { QueueCollection } from "../../../src/collections/state/queue/index.ts";
import { type CollectionGroup, defineQueue } from "../../../src/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { voter } from "./setup.ts";

const Jobs = defineQueue<string>("jobs");

/** Runs a search, and returns how many keys each slice has computed. */
async function search(group: CollectionGroup, filters: Partial<JobSearch>, betweenSlices = async () => {}) {
  const queue = internalsOf(group)?.access.read("jobs", KIND.queue) as QueueCollection;
  const hashes: number[] = [];
  let count = 0;
  const slices = searchJobs(queue, { offset: 0, limit: 20, ...filters }, (job) => {
    count++;
    return idempotencyKeyOf(group.name, "jobs", job);
  });
  for (;;) {
    const { done, value } = slices.next();
    hashes.push(count);
    count = 0;
    if (done) return { ids: value.items.map(({ key }) => key), matched: value.matched, hashes };
    await betweenSlices();
  }
}

scenario("a slice visits a limited number of jobs, and hashes only if it must", async (nodes) => {
  const group = await voter(nodes, "member");
  const queue = group.collection(Jobs);
  await queue.addMany(
    Array.from({ length: 2_500 }, (_, at) => ({ id: `${at}`, value: "", key: `order-${at % 1_250}` })),
  );
  const hash = queue.get("2400")?.idempotencyKey;
  deepEqual(await search(group, { hash }), { ids: ["2400"], matched: 1, hashes: [1_000, 1_000, 501] });
  deepEqual(await search(group, { hashOfName: hash }), { ids: [], matched: 0, hashes: [0, 0, 0] });
  // The job moves to a state that the search has not reached yet.
  const found = await search(group, { key: "order-7" }, async () => void (await queue.cancel("7")));
  deepEqual(found, { ids: ["7", "1257"], matched: 2, hashes: [1, 1, 0] });
});

scenario("a slice ends early if the values are large", async (nodes) => {
  const group = await voter(nodes, "member");
  const value = "x".repeat(SEARCH_SLICE.hashedBytes / 4);
  for (let count = 0; count < 9; count++) await group.collection(Jobs).add(value);
  const { hashes, matched } = await search(group, { hash: "0".repeat(32) });
  deepEqual(hashes, [4, 4, 1]);
  equal(matched, 0);
});
