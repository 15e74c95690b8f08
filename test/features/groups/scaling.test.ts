import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import type { OpenOptions, RoleOptions } from "../../../src/groups/index.ts";
import { defineQueue } from "../../../src/index.ts";
import { SimDisk } from "../../../src/storage/index.ts";
import { Counter, type Counters, type Nodes, scenario } from "../../support/groups/nodes.ts";

type Options = RoleOptions & OpenOptions;

/** Named nodes that keep their disks. A name that starts with `script` has none. */
class Fleet {
  readonly groups = new Map<string, Counters>();
  readonly #nodes: Nodes;
  readonly #disks = new Map<string, SimDisk>();

  constructor(nodes: Nodes) {
    this.#nodes = nodes;
  }

  async boot(name: string) {
    const disk = this.#disks.get(name) ?? new SimDisk(name, this.#nodes.world.random.fork(name));
    this.#disks.set(name, disk);
    return this.#nodes.start(name, { nodeName: name, ...(name.startsWith("script") ? {} : { disk }) });
  }

  async join(names: readonly string[], options: Options = { expect: 3 }): Promise<void> {
    for (const name of names)
      this.groups.set(name, (await this.boot(name)).groups.join("counter", { ...options, machine: Counter }));
  }

  async start(names: readonly string[], options?: Options): Promise<void> {
    await this.join(names, options);
    await this.#nodes.within(20_000, Promise.all(names.map((name) => this.#nodes.network(name).when.ready())));
  }

  /** Also waits for learners that complete an odd number only together. */
  async grow(names: readonly string[], options?: Options): Promise<void> {
    await this.start(names, options);
    await this.#nodes.sleep(2_000);
  }

  /** @returns how long the slowest close took, in milliseconds */
  async close(names: readonly string[], gapMs = 0): Promise<number> {
    const closes: Promise<number>[] = [];
    for (const name of names) {
      const startMs = this.#nodes.nowMs();
      this.groups.delete(name);
      const closing = this.#nodes.network(name).close();
      closes.push(closing.then(() => this.#nodes.nowMs() - startMs));
      if (gapMs > 0) await this.#nodes.sleep(gapMs);
    }
    return Math.max(...(await Promise.all(closes)));
  }

  kill(...names: string[]): void {
    for (const name of names) {
      this.groups.delete(name);
      this.#nodes.kill(name);
    }
  }

  /** The running members that vote, and the number of all voters. */
  get voters(): { names: string[]; count: number } {
    const [group] = [...this.groups.values()] as [Counters];
    const ids = group.members.filter(({ role }) => role === "voter").map(({ id }) => id);
    const names = [...this.groups.keys()].filter((name) => ids.includes(this.#nodes.network(name).peerId));
    return { names: names.sort(), count: group.voters };
  }

  of(name: string): Counters {
    return this.groups.get(name) as Counters;
  }

  /** Restarts each member, and writes while it is down. */
  async roll(options?: Options): Promise<void> {
    const { count } = this.voters;
    for (const name of [...this.groups.keys()]) {
      await this.close([name]);
      await ([...this.groups.values()][0] as Counters).execute({ add: 1 }, { timeoutMs: 3_000 });
      await this.start([name], options);
      equal(this.of(name).voters, count, `once ${name} is ready`);
    }
  }
}

const namesOf = (count: number): string[] => [..."abcdefghij".slice(0, count)];

for (const [how, gapMs] of [
  ["together", 0],
  ["300 ms apart", 300],
  ["one by one", 3_000],
] as const) {
  scenario(`all five voters of eight members close ${how}, and the other three get the votes`, async (nodes) => {
    const fleet = new Fleet(nodes);
    await fleet.grow(namesOf(5));
    await fleet.start(["f", "g", "h"]);
    equal(fleet.voters.count, 5);
    ok((await fleet.close(namesOf(5), gapMs)) < 2_500);
    await nodes.sleep(500);
    deepEqual(fleet.voters, { names: ["f", "g", "h"], count: 3 });
    await fleet.roll();
  });
}

scenario("all five voters close together over slow links, and the other three get the votes", async (nodes) => {
  const fleet = new Fleet(nodes);
  await fleet.grow(namesOf(5));
  await fleet.start(["f", "g", "h"]);
  nodes.slownessUs = 250_000;
  await nodes.sleep(2_000);
  await fleet.close(namesOf(5));
  nodes.slownessUs = 0;
  await nodes.sleep(1_000);
  deepEqual(fleet.voters.names, ["f", "g", "h"]);
  await fleet.of("f").execute({ add: 1 });
});

scenario("votes move even if the signal of `close` has aborted", async (nodes) => {
  const fleet = new Fleet(nodes);
  await fleet.start(namesOf(3));
  await fleet.start(["d"]);
  const network = nodes.network("a");
  fleet.groups.delete("a");
  await network.close({ signal: AbortSignal.abort() }).catch(() => network.closed);
  deepEqual(fleet.voters, { names: ["b", "c", "d"], count: 3 });
});

scenario("dead voters are removed down to the floor, and no further", async (nodes) => {
  const fleet = new Fleet(nodes);
  await fleet.grow(namesOf(5));
  fleet.kill("a", "b");
  await nodes.sleep(40_000);
  deepEqual(fleet.voters, { names: ["c", "d", "e"], count: 3 });
  await fleet.roll();
  fleet.kill("c");
  await nodes.sleep(40_000);
  equal(fleet.voters.count, 3);
});

scenario("a voter that closes while two of five are missing leaves a quorum behind", async (nodes) => {
  const fleet = new Fleet(nodes);
  await fleet.grow(namesOf(5));
  await fleet.start(["f"]);
  fleet.kill("a", "b");
  await nodes.sleep(3_000);
  await fleet.close(["c"]);
  await fleet.of("d").execute({ add: 1 });
  await nodes.sleep(40_000);
  deepEqual(fleet.voters, { names: ["d", "e", "f"], count: 3 });
});

scenario("`expect: 5` keeps five voters, also under a leader that never met them and expects three", async (nodes) => {
  const fleet = new Fleet(nodes);
  await fleet.start(["a", "b", "c"]);
  await fleet.grow(["d", "e"], { expect: 5 });
  await fleet.close(["d"]);
  fleet.kill("e");
  await fleet.close(["a"]);
  await fleet.join(["a"]);
  await fleet.of("a").when.online();
  await fleet.of("a").transferLeadership(nodes.network("a").peerId);
  await nodes.sleep(40_000);
  equal(fleet.voters.count, 5);
});

scenario("with `expect: 5`, one learner replaces one of two dead voters", async (nodes) => {
  const fleet = new Fleet(nodes);
  await fleet.grow(namesOf(5), { expect: 5 });
  fleet.kill("a", "b");
  await fleet.join(["f"], { expect: 5 });
  await nodes.sleep(40_000);
  deepEqual(fleet.voters, { names: ["c", "d", "e", "f"], count: 5 });
});

for (const [count, expect] of [
  [3, 3],
  [4, 3],
  [5, 3],
  [6, 5],
] as const) {
  scenario(`each step of a rolling restart of ${count} starts with all voters (expect: ${expect})`, async (nodes) => {
    const fleet = new Fleet(nodes);
    await fleet.grow(namesOf(count), { expect });
    await fleet.roll({ expect });
  });
}

scenario("a close does not wait if no vote can move", async (nodes) => {
  const fleet = new Fleet(nodes);
  await fleet.start(namesOf(3));
  await fleet.start(["script"]);
  for (const name of namesOf(3)) ok((await fleet.close([name])) < 200, name);
});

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

scenario(
  "members without a disk get no vote in a group on disk, and are ready while a voter is down",
  async (nodes) => {
    const fleet = new Fleet(nodes);
    await fleet.start(namesOf(3));
    await fleet.start(["script-1", "script-2"]);
    fleet.kill("c");
    await fleet.start(["script-3"]);
    await nodes.sleep(40_000);
    deepEqual(fleet.voters, { names: ["a", "b"], count: 3 });
  },
);

scenario("the only voter on disk cannot leave its group to a member without one", async (nodes) => {
  const fleet = new Fleet(nodes);
  await fleet.start(["a"], { expect: 1 });
  await fleet.start(["script-1", "script-2"], { expect: 1 });
  await rejects(fleet.of("a").leave(), { code: "last-voter" });
});

scenario("a group moves from memory to disk one member at a time", async (nodes) => {
  const fleet = new Fleet(nodes);
  await fleet.start(["script-a", "script-b", "script-c"]);
  for (const name of namesOf(3)) {
    await fleet.close([`script-${name}`]);
    await fleet.start([name]);
    await fleet.of(name).execute({ add: 1 });
  }
  deepEqual(fleet.voters, { names: namesOf(3), count: 3 });
});

scenario("in-memory replicas get votes again after a voter that never leads has recovered the group", async (nodes) => {
  const fleet = new Fleet(nodes);
  await fleet.join(["a"], { expect: 3, leadership: "never" });
  await fleet.start(["script-1", "script-2"]);
  await fleet.of("script-1").execute({ add: 7 });
  fleet.kill("script-1", "script-2");
  await nodes.sleep(5_000);
  await fleet.of("a").recover({ acceptDataLoss: true });
  await fleet.join(["script-3", "script-4"]);
  await nodes.within(40_000, fleet.of("script-3").when.online());
  equal((await fleet.of("script-3").execute({ add: 1 })).result, 8);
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
