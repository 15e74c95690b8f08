// A member that set a damaged store aside knows that its group existed, and never starts it again empty.
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { NetworkHealth } from "../../../../src/http/health.ts";
import { FileDisk } from "../../../sim/disks/file-disk.ts";
import { Folder } from "../../../support/groups/backup-folder.ts";
import { Counter, type Counters, counted, type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../../support/groups/problem-kit.ts";

const THREE = ["ada", "bob", "cyd"];
/** Longer than any wait for silent nodes. */
const LONG_MS = 90_000;

class Cluster {
  readonly #nodes: Nodes;
  readonly #expect: number;
  readonly #disks = new Map<string, FileDisk>();
  readonly groups = new Map<string, Counters>();

  constructor(nodes: Nodes, expect: number) {
    this.#nodes = nodes;
    this.#expect = expect;
  }

  diskOf(name: string): FileDisk {
    const disk = this.#disks.get(name) ?? new FileDisk(this.#nodes.world.random.fork(name));
    this.#disks.set(name, disk);
    return disk;
  }

  async start(name: string, backups = new Folder(), formation?: "never" | number): Promise<Counters> {
    const network = await this.#nodes.start(name, { disk: this.diskOf(name), backups, formation });
    const group = network.groups.join("counter", { machine: Counter, expect: this.#expect });
    this.groups.set(name, group);
    return group;
  }

  /** Forms the group, adds 5 and stops all members. @returns a backup */
  async run(names: readonly string[]): Promise<Folder> {
    for (const name of names) await this.start(name);
    const group = this.groups.get("ada") as Counters;
    await group.execute({ add: 5 });
    const chunks: Uint8Array[] = [];
    for await (const chunk of group.export()) chunks.push(chunk);
    await this.stop(names);
    return Object.assign(new Folder(), { bytes: Buffer.concat(chunks) });
  }

  async stop(names: readonly string[]): Promise<void> {
    await Promise.all(names.map((name) => this.#nodes.network(name).close()));
  }

  damage(names: readonly string[]): void {
    for (const { files } of names.map((name) => this.diskOf(name)))
      for (const path of files.paths()) if (/\/groups\/.*\/log-/.test(path)) files.flip(path, 0);
  }

  marksOf(name: string): readonly string[] {
    const paths = this.diskOf(name).files.paths();
    return paths.filter((path) => path.includes("/lost/"));
  }

  problemsOf(name: string): string[] {
    const { problems } = this.#nodes.network(name).status();
    return problems.filter(({ group }) => group === "counter").map(({ code }) => code);
  }
}

scenario("a single member stays unready across restarts, until the operator lets it start empty", async (nodes) => {
  const cluster = new Cluster(nodes, 1);
  await cluster.run(["ada"]);
  cluster.damage(["ada"]);
  for (const _ of ["the first start", "a restart with an empty `aside/`"]) {
    const group = await cluster.start("ada");
    await nodes.sleep(LONG_MS);
    deepEqual([group.state, cluster.problemsOf("ada")], ["joining", ["store-lost"]]);
    const [problem] = nodes.network("ada").status().problems;
    ok(problem?.message.includes(`delete ${cluster.marksOf("ada")[0]} and restart`), problem?.message);
    await cluster.stop(["ada"]);
    cluster.diskOf("ada").files.lose("/data/aside");
  }
  cluster.diskOf("ada").files.lose(cluster.marksOf("ada")[0] as string);
  nodes.invariants.onExtinct();
  equal((await (await cluster.start("ada")).execute({ add: 1 })).result, 1);
});

scenario("no power loss while the store is set aside makes the member forget its group", async (nodes) => {
  const cluster = new Cluster(nodes, 1);
  await cluster.run(["ada"]);
  cluster.damage(["ada"]);
  const { files } = cluster.diskOf("ada");
  const damaged = files.copy();
  let hasCrashed = true;
  for (let steps = 1; hasCrashed; steps++) {
    files.putBack(damaged);
    const crash = files.crashAfter(steps).then(() => true);
    await cluster.start("ada");
    hasCrashed = await Promise.race([crash, nodes.sleep(500).then(() => false)]);
    nodes.kill("ada");
    files.crash();
    const group = await cluster.start("ada");
    await nodes.sleep(3_000);
    deepEqual([group.state, cluster.problemsOf("ada")], ["joining", ["store-lost"]], `after step ${steps}`);
    await cluster.stop(["ada"]);
  }
});

for (const expect of [1, 3])
  scenario(`new nodes form no empty group next to a member with a lost store, with expect ${expect}`, async (nodes) => {
    const cluster = new Cluster(nodes, expect);
    const backup = await cluster.run(THREE.slice(0, expect));
    cluster.damage(["ada"]);
    const names = ["ada", ...["dan", "eve", "fay"].slice(0, expect)];
    await cluster.start("ada");
    await expectProblem(nodes, "ada", "store-lost", /was damaged/);
    for (const name of names.slice(1)) await cluster.start(name);
    await nodes.sleep(LONG_MS);
    deepEqual(
      names.map((name) => cluster.groups.get(name)?.state),
      names.map(() => "joining"),
    );
    await expectProblem(nodes, "dan", "waiting", /has lost its store: see that node's problems/);

    await cluster.stop(["dan"]);
    nodes.invariants.onExtinct();
    await cluster.start("dan", backup);
    const ada = cluster.groups.get("ada") as Counters;
    await ada.when.online({ timeoutMs: 30_000 });
    equal(await counted(ada, "strong"), 5);
  });

for (const ending of ["restores a backup", "starts empty", "stays away"])
  scenario(`new nodes keep waiting while the member with the lost store is down, until it ${ending}`, async (nodes) => {
    const cluster = new Cluster(nodes, 3);
    const backup = await cluster.run(THREE);
    cluster.damage(["ada"]);
    const fresh = ["dan", "eve", "fay"];
    await cluster.start("ada");
    await expectProblem(nodes, "ada", "store-lost", /was damaged/);
    for (const name of fresh) await cluster.start(name);
    await nodes.sleep(10_000);
    await cluster.stop(["ada"]);
    await nodes.sleep(LONG_MS);
    for (const name of fresh) equal(cluster.groups.get(name)?.state, "joining");
    await expectProblem(nodes, "dan", "waiting", /has lost its store: .* restart this node to start empty/);

    nodes.invariants.onExtinct();
    if (ending === "starts empty") for (const path of cluster.marksOf("ada")) cluster.diskOf("ada").files.lose(path);
    if (ending === "stays away") await cluster.stop(fresh);
    for (const name of ending === "stays away" ? fresh : ["ada"])
      await cluster.start(name, ending === "restores a backup" ? backup : undefined);
    const dan = cluster.groups.get("dan") as Counters;
    await dan.when.online({ timeoutMs: 60_000 });
    equal(await counted(dan, "strong"), ending === "restores a backup" ? 5 : 0);
  });

scenario("a restore that fails does not make new nodes forget the lost store", async (nodes) => {
  const cluster = new Cluster(nodes, 3);
  const backup = await cluster.run(THREE);
  cluster.damage(["ada"]);
  await cluster.start("ada", Object.assign(new Folder(), { bytes: backup.bytes?.slice(0, -5) }));
  await expectProblem(nodes, "ada", "restore-failed", /./);
  for (const name of ["dan", "eve", "fay"]) await cluster.start(name);
  await nodes.sleep(10_000);
  await cluster.stop(["ada"]);
  await nodes.sleep(LONG_MS);
  nodes.invariants.onExtinct();
  const ada = await cluster.start("ada", backup);
  await ada.when.online({ timeoutMs: 60_000 });
  equal(await counted(ada, "strong"), 5);
});

for (const early of [1, 2])
  scenario(`a later node forms no empty group with ${early} that know of a lost store`, async (nodes) => {
    const cluster = new Cluster(nodes, 3);
    const backup = await cluster.run(THREE);
    cluster.damage(["ada"]);
    const fresh = ["dan", "eve", "fay"];
    await cluster.start("ada");
    await expectProblem(nodes, "ada", "store-lost", /was damaged/);
    for (const name of fresh.slice(0, early)) await cluster.start(name);
    await nodes.sleep(10_000);
    await cluster.stop(["ada"]);
    nodes.invariants.onExtinct();
    for (const name of fresh.slice(early)) await cluster.start(name);
    await nodes.sleep(LONG_MS);
    const ada = await cluster.start("ada", backup);
    await ada.when.online({ timeoutMs: 120_000 });
    equal(await counted(ada, "strong"), 5);
  });

for (const formation of ["never", 4] as const)
  scenario(`a lost store holds new nodes back even with formation ${formation}`, async (nodes) => {
    const cluster = new Cluster(nodes, 3);
    await cluster.run(THREE);
    cluster.damage(["ada"]);
    const groups = [await cluster.start("ada", undefined, formation)];
    await expectProblem(nodes, "ada", "store-lost", /was damaged/);
    for (const name of ["dan", "eve", "fay"]) groups.push(await cluster.start(name));
    await nodes.sleep(LONG_MS);
    for (const group of groups) equal(group.state, "joining");
  });

scenario("a member with a lost store does not count towards an empty group", async (nodes) => {
  const cluster = new Cluster(nodes, 3);
  await cluster.run(THREE);
  cluster.damage(["ada"]);
  const groups = [await cluster.start("ada"), await cluster.start("dan"), await cluster.start("eve")];
  await nodes.sleep(LONG_MS);
  for (const group of groups) deepEqual([group.state, group.voters], ["joining", 0]);
  await expectProblem(
    nodes,
    "ada",
    "store-lost",
    /start the members that have the data\. If there are none, run `mosaik restore`/,
  );
  match(
    nodes
      .network("dan")
      .status()
      .problems.find(({ code }) => code === "waiting")?.message ?? "",
    /has lost its store: see that node's problems/,
  );

  await cluster.start("bob");
  await cluster.start("cyd");
  await nodes.within(30_000, Promise.all(groups.map((group) => group.when.online())));
  equal(await counted(groups[0] as Counters, "strong"), 5);
  await nodes.sleep(2_000);
  deepEqual(cluster.marksOf("ada"), []);
  await expectResolved(nodes, "ada", "store-lost");
});

scenario("members that lost their stores say so while the survivor has no quorum", async (nodes) => {
  const cluster = new Cluster(nodes, 3);
  await cluster.run(THREE);
  cluster.damage(["ada", "bob"]);
  for (const name of THREE) await cluster.start(name);
  await nodes.sleep(20_000);
  await expectProblem(
    nodes,
    "ada",
    "store-lost",
    /a recovery keeps only the survivor's writes\. To restore instead, stop all/,
  );
  await expectProblem(
    nodes,
    "ada",
    "no-quorum",
    /; start those that are down.*their disks are permanently lost, run `mosaik recover` on exactly one node, which loses the writes that only they had$/,
  );
  await cluster.groups.get("cyd")?.recover({ acceptDataLoss: true });
  await expectResolved(nodes, "ada", "store-lost", 60_000);
});

scenario("members that all lost their stores restore a backup together", async (nodes) => {
  const cluster = new Cluster(nodes, 3);
  const backups = await cluster.run(THREE);
  cluster.damage(THREE);
  for (const name of THREE) await cluster.start(name);
  await nodes.sleep(LONG_MS);
  for (const name of THREE) deepEqual(cluster.problemsOf(name), ["store-lost"]);

  await cluster.stop(["bob"]);
  nodes.invariants.onExtinct();
  await cluster.start("bob", backups);
  for (const group of cluster.groups.values()) {
    await nodes.within(30_000, group.when.online());
    equal(await counted(group, "strong"), 5);
  }
  await nodes.sleep(2_000);
  for (const name of THREE) deepEqual([cluster.problemsOf(name), cluster.marksOf(name)], [[], []]);
});

scenario("a lost store holds back a probe that names another group", async (nodes) => {
  const cluster = new Cluster(nodes, 1);
  await cluster.run(["ada"]);
  cluster.damage(["ada"]);
  await cluster.start("ada");
  const network = nodes.network("ada");
  await network.groups.join("other", { expect: 1 }).when.online();
  await nodes.sleep(LONG_MS);
  ok(NetworkHealth.of(network).obstacles(["other"]).includes("group counter is waiting for other members"));
});
