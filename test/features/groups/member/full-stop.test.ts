import { equal, match, ok } from "node:assert/strict";
import { defineLocks, defineQueue } from "../../../../src/index.ts";
import { scenario } from "../../../support/groups/nodes.ts";
import { Fleet, namesOf } from "../fleet-kit.ts";

for (const gapMs of [0, 150]) {
  scenario(`after a full stop with ${gapMs} ms between closes, any three of the five voters serve`, async (nodes) => {
    const fleet = new Fleet(nodes);
    await fleet.grow(namesOf(5));
    await fleet.start(["f", "g"]);
    await fleet.of("a").execute({ add: 7 });
    ok((await fleet.close(namesOf(7), gapMs)) < 1_200);
    await fleet.join(["a", "b", "e"]);
    equal((await fleet.of("a").execute({ add: 1 })).result, 8);
    equal(fleet.voters.count, 5);
  });
}

scenario("after closes in turn, former voters name the last ones, and form no second group", async (nodes) => {
  const fleet = new Fleet(nodes);
  await fleet.grow(namesOf(5));
  await fleet.start(["f"]);
  await fleet.of("a").execute({ add: 7 });
  const lastIds = ["e", "f"].map((name) => nodes.network(name).peerId);
  for (const name of namesOf(6)) await fleet.close([name]);
  await fleet.join(["a", "b", "c", "d"]);
  await nodes.sleep(20_000);
  for (const name of ["a", "b", "c", "d"]) {
    const problem = nodes
      .network(name)
      .status()
      .problems.find(({ code }) => code === "no-quorum");
    match(problem?.message ?? "", /1 of 3 voters reachable/, name);
    for (const id of lastIds) ok(problem?.message.includes(id.slice(0, 10)), name);
  }
  await fleet.join(["f"]);
  equal((await fleet.of("a").execute({ add: 1 })).result, 8);
});

for (const [worker, gapMs] of [
  ["c", 0],
  ["c", 400],
  ["observer", 0],
  ["observer", 300],
] as const) {
  scenario(
    `voters stay for the job of ${worker}, which closes last, ${gapMs} ms after the one before`,
    async (nodes) => {
      const fleet = new Fleet(nodes);
      const names = [...new Set(["a", "b", "c", worker])];
      const open = async (name: string) => {
        const options = name === "observer" ? ({ leadership: "observer" } as const) : { expect: 3 };
        return (await fleet.boot(name)).collections.join("shop", options).collection(defineQueue<string>("mails"));
      };
      const queues = [];
      for (const name of names) queues.push(await open(name));
      queues.at(-1)?.work(() => nodes.sleep(4_000), { attempts: 1 });
      await queues[0]?.add("ada", { id: "ada" });
      await nodes.sleep(200);
      ok((await fleet.close(names, gapMs)) < 4_500);
      const [mails] = [await open("a"), await open("b")];
      await mails.add("bob");
      equal(mails.get("ada")?.state, "done");
    },
  );
}

scenario("voters stay for a node that closes its worker before its network", async (nodes) => {
  const fleet = new Fleet(nodes);
  const open = async (name: string) =>
    (await fleet.boot(name)).collections.join("shop", { expect: 3 }).collection(defineQueue<string>("mails"));
  const [, , queue] = [await open("a"), await open("b"), await open("c")];
  const worker = queue.work(() => nodes.sleep(3_000), { attempts: 1 });
  await queue.add("ada", { id: "ada" });
  await nodes.sleep(200);
  await Promise.all([fleet.close(["a", "b"]), worker.close().then(() => fleet.close(["c"]))]);
  const [mails] = [await open("a"), await open("b")];
  await mails.add("bob");
  equal(mails.get("ada")?.state, "done");
});

scenario("voters stay for a node that holds a lock and closes last", async (nodes) => {
  const fleet = new Fleet(nodes);
  const open = async (name: string) =>
    (await fleet.boot(name)).collections.join("shop", { expect: 3 }).collection(defineLocks("reports"));
  const [, , lock] = [await open("a"), await open("b"), await open("c")];
  await lock.acquire("daily", { leaseMs: 60_000 });
  await fleet.close(namesOf(3), 200);
  const [again] = [await open("a"), await open("b")];
  await nodes.within(10_000, again.acquire("daily"));
});

scenario("new members form no second group while the stores of the first are opening", async (nodes) => {
  const fleet = new Fleet(nodes);
  await fleet.start(namesOf(3));
  await fleet.of("a").execute({ add: 7 });
  await fleet.close(namesOf(3));
  for (const name of namesOf(3)) fleet.diskOf(name).setSyncDelay({ fromUs: 2_000_000, toUs: 2_000_000 });
  await fleet.join(namesOf(3));
  await nodes.sleep(500);
  await fleet.join(["x", "y", "z"]);
  await nodes.sleep(5_000);
  for (const name of namesOf(3)) fleet.diskOf(name).setSyncDelay({ fromUs: 100, toUs: 100 });
  equal((await fleet.of("x").execute({ add: 1 }, { timeoutMs: 30_000 })).result, 8);
});
