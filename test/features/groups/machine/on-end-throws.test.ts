// A command of `onEnd` that throws costs a rebuild of the state, so it must not be sent in bulk or delay other ends.
import { deepEqual, equal, ok } from "node:assert/strict";
import * as mosaik from "../../../../src/index.ts";
import { type Nodes, scenario } from "../../../support/groups/nodes.ts";

/** The jobs with a negative value hit a bug in the command `mailed`. Those from 1,000 on become `charged`. */
async function shopOf(nodes: Nodes) {
  const Jobs = mosaik.defineQueue<number>("jobs");
  const bug = { isFixed: false, throwsAtMs: [] as number[] };
  const inTrial = new Set<number>();
  const machine = mosaik.defineMachine("shop", {
    emits: [Jobs],
    state: () => ({ ended: new Set<number>() }),
    commands: {
      start(_, ids: number[], context) {
        for (const id of ids) mosaik.emit(context, Jobs, id);
      },
      charged: ({ ended }, id: number) => void ended.add(id),
      mailed({ ended }, id: number) {
        if (id >= 0 || bug.isFixed) return void ended.add(id);
        // A command that throws in its trial run then runs on the real state too.
        if (inTrial.delete(id)) bug.throwsAtMs.push(nodes.nowMs());
        else inTrial.add(id);
        throw new Error("a bug");
      },
    },
    queries: { ended: ({ ended }) => [...ended] },
  });
  const network = await nodes.start("ada");
  const shop = network.groups.join("shop", { machine, expect: 1 });
  const group = network.collections.join("jobs", { expect: 1 });
  mosaik.deliverJobs(shop, group, Jobs, {
    onEnd: ({ value }) => (value < 1_000 ? { mailed: value } : { charged: value }),
  });
  const jobs = group.collection(Jobs);
  jobs.work(() => {}, { concurrency: 500 });
  return {
    bug,
    ended: async () => (await shop.query("ended")).result,
    async endTogether(ids: number[]): Promise<void> {
      await jobs.pause();
      await shop.execute({ start: ids });
      await group.when.matches(() => jobs.counts.waiting === ids.length);
      await jobs.resume();
    },
  };
}

const range = (first: number, count: number): number[] => Array.from({ length: count }, (_, at) => first + at);

scenario("ends whose command throws are sent one at a time, and all arrive after a fix", async (nodes) => {
  const { bug, ended, endTogether } = await shopOf(nodes);
  await endTogether(range(-150, 150));
  await nodes.sleep(4_000);
  const { throwsAtMs } = bug;
  ok(throwsAtMs.length > 150, `${throwsAtMs.length} throws`);
  // New ends, older ones and retries each rest for at least 10 ms.
  const bursts = throwsAtMs.filter((atMs, at) => (throwsAtMs[at + 3] ?? Number.POSITIVE_INFINITY) - atMs < 9);
  equal(bursts.length, 0);
  bug.isFixed = true;
  await nodes.sleep(30_000);
  equal((await ended()).length, 150);
});

scenario("other ends overtake those that throw and their retries, even with the same command", async (nodes) => {
  const { bug, ended, endTogether } = await shopOf(nodes);
  await endTogether(range(-400, 400));
  await nodes.until(() => bug.throwsAtMs.length > 0);
  const healthy: number[] = [];
  for (let round = 0; round < 4; round++) {
    const ids = [...range(10 * round, 10), ...range(1_000 + 10 * round, 10)];
    healthy.push(...ids);
    const before = bug.throwsAtMs.length;
    await endTogether(ids);
    await nodes.sleep(200);
    deepEqual(new Set(await ended()), new Set(healthy));
    ok(bug.throwsAtMs.length - before < 45, `${bug.throwsAtMs.length - before} throws`);
    await nodes.sleep(1_000);
  }
});
