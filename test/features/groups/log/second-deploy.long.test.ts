// Deploys each change of a state machine, and rolls it back. The state must match the acknowledged writes, or a node or `checkHistory` must object.
import { equal, ok, throws } from "node:assert/strict";
import { test } from "node:test";
import { MosaikError } from "../../../../src/env/index.ts";
import { THIS_CODE } from "../../../../src/groups/api/group-registry.ts";
import { type AnyMachine, type Group, runtimeOf, type StateMachineDefinition } from "../../../../src/groups/index.ts";
import { SimDisk } from "../../../../src/storage/index.ts";
import { checkHistory, recordHistory } from "../../../../src/testing/index.ts";
import { expectErrors, type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { CHANGES, type Change, SALE, type View, type Write } from "./second-deploy-changes.ts";

type Till = StateMachineDefinition<unknown, "view", undefined, View>;
type Verdict = "right" | "reported" | "silent";

const SNAPSHOT_EVERY = 40;
/** Instead of ten minutes. */
const COMPARE_EVERY_MS = 1_000;
/** Long enough for a comparison of replicas, and for the leader's decision. */
const CANARY_MS = 6_000;
const SETTLE_MS = 10_000;
const REPORTS: readonly string[] = [
  "history-changed",
  "replicas-differ",
  "machine-failed",
  "command-failed",
  "possible-rename",
];

class Cluster {
  /** What went wrong, and what was reported, for the message of a failed assertion. */
  readonly notes = new Set<string>();
  readonly #nodes: Nodes;
  readonly #disks: ReadonlyMap<string, SimDisk>;
  readonly #hasSnapshots: boolean;
  readonly #switches: boolean;
  readonly #groups = new Map<string, Group<Till>>();
  readonly #acknowledged = { total: 0, sales: 0, tips: 0 };
  #isWrong = false;
  #isReported = false;

  constructor(nodes: Nodes, size: number, hasSnapshots: boolean, switches: boolean) {
    const names = ["ada", "bob", "cyd"].slice(0, size);
    this.#nodes = nodes;
    this.#disks = new Map(names.map((name) => [name, new SimDisk(name, nodes.world.random.fork(name))]));
    this.#hasSnapshots = hasSnapshots;
    this.#switches = switches;
  }

  /** Covers everything so far, because the damage of a reported deploy may outlast its rollback. */
  get verdict(): Verdict {
    if (this.#isReported) return "reported";
    return this.#isWrong ? "silent" : "right";
  }

  async form(machine: AnyMachine): Promise<void> {
    for (const name of this.#disks.keys()) await this.#start(name, machine);
    await Promise.all([...this.#groups.values()].map((group) => group.when.online()));
  }

  /** Replaces one node at a time, and writes through each new one. */
  async roll(machine: AnyMachine, writes: readonly Write[], canaryMs?: number): Promise<void> {
    for (const name of this.#disks.keys()) {
      await this.#nodes.network(name).close();
      await this.#start(name, machine);
      await this.#nodes.sleep(1_000);
      await this.#write(name, writes);
      await this.#observe(name === "ada" ? canaryMs : undefined);
    }
  }

  /** Writes with the same build on all nodes. The last writes follow the snapshot, so a restart also replays some. */
  async serve(machine: AnyMachine, writes: readonly Write[]): Promise<void> {
    if (this.#hasSnapshots && runtimeOf(machine).create().snapshot !== undefined) {
      const before = this.#snapshotIndexes();
      const isDone = (): boolean => this.#snapshotIndexes().every((index, at) => index > (before[at] ?? 0));
      while (!isDone() && !this.#isReported && (await this.#write("ada", writes))) await this.#nodes.sleep(5);
      ok(isDone() || this.#isReported, "every member has written a snapshot");
    }
    ok((await this.#write("ada", writes)) || this.#isReported, "the group accepts all commands of this build");
    await this.#observe();
  }

  #snapshotIndexes(): number[] {
    return [...this.#disks.keys()].map((name) => {
      const [group] = this.#nodes.network(name).inspect().groups as { raft?: { snapshotIndex: number } }[];
      return group?.raft?.snapshotIndex ?? 0;
    });
  }

  async #start(name: string, machine: AnyMachine): Promise<void> {
    const code = { ...THIS_CODE, compareEveryMs: COMPARE_EVERY_MS, ...(this.#switches && { settleMs: SETTLE_MS }) };
    const network = await this.#nodes.start(name, { disk: this.#disks.get(name) as SimDisk, code });
    const tuning = this.#hasSnapshots ? { snapshotEveryEntries: SNAPSHOT_EVERY } : {};
    this.#groups.set(name, network.groups.join("till", { expect: this.#disks.size, machine: machine as Till, tuning }));
  }

  /** @returns whether all were acknowledged */
  async #write(name: string, writes: readonly Write[]): Promise<boolean> {
    for (const [command, adds] of writes) {
      try {
        await (this.#groups.get(name) as Group<Till>).execute(command);
      } catch (error) {
        if (!MosaikError.is(error, "command-unsupported")) this.#onError(name, error);
        return false;
      }
      for (const [key, amount] of Object.entries(adds)) this.#acknowledged[key as keyof View] += amount;
    }
    return true;
  }

  async #observe(waitMs = 200): Promise<void> {
    for (const [name, group] of this.#groups) {
      const answer = await group.query("view").catch((error: unknown) => this.#onError(name, error));
      for (const [key, value] of Object.entries(answer?.result ?? {})) {
        const expected = this.#acknowledged[key as keyof View];
        if (value === expected) continue;
        this.#isWrong = true;
        this.notes.add(`${name}: ${key} is ${value} instead of ${expected}`);
      }
    }
    await this.#nodes.sleep(waitMs);
    for (const name of this.#disks.keys())
      for (const { code } of this.#nodes.network(name).status().problems) this.#note(name, code);
    for (const { node, message } of this.#nodes.log) {
      if (message.startsWith("replicas differ")) this.#note(node, "replicas-differ");
      if (message.includes("If that is a rename")) this.#note(node, "possible-rename");
    }
  }

  #onError(name: string, error: unknown): undefined {
    if (!(error instanceof MosaikError)) throw error;
    this.#isWrong = true;
    this.#note(name, error.code);
  }

  #note(name: string, code: string): void {
    this.#isReported ||= REPORTS.includes(code);
    this.notes.add(`${name}: ${code}`);
  }
}

const ALLOWED: Record<Change["expected"], Record<"deploy" | "rollback", readonly Verdict[]>> = {
  right: { deploy: ["right"], rollback: ["right"] },
  "one-way": { deploy: ["right"], rollback: ["right", "reported"] },
  reported: { deploy: ["right", "reported"], rollback: ["right", "reported"] },
  silent: { deploy: ["right", "reported", "silent"], rollback: ["right", "reported", "silent"] },
};

for (const { title, before, after, writes, afterSwitch, expected, caught } of CHANGES) {
  test(`${title}: \`checkHistory\` ${caught ? "fails" : "passes"}`, () => {
    const hasSnapshots = runtimeOf(before).create().snapshot !== undefined;
    const queries = hasSnapshots ? undefined : () => "view" as const;
    const recording = recordHistory(before as Till, { commands: () => SALE[0], queries, runs: 5 });
    if (caught !== undefined) return throws(() => checkHistory(after, recording), caught);
    checkHistory(after, recording);
    ok(expected !== "silent", "nothing catches this change");
  });

  for (const size of [1, 3]) {
    for (const hasSnapshots of [false, true]) {
      scenario(`${title}: a group of ${size}, ${hasSnapshots ? "after a snapshot" : "young"}`, async (nodes) => {
        const cluster = new Cluster(nodes, size, hasSnapshots, afterSwitch !== undefined);
        const check = (step: "deploy" | "rollback"): void => {
          const { verdict, notes } = cluster;
          ok(ALLOWED[expected][step].includes(verdict), `the ${step} is ${verdict}: ${[...notes].join(", ")}`);
        };
        await cluster.form(before);
        await cluster.serve(before, [SALE]);
        equal<Verdict>(cluster.verdict, "right");

        // A comparison must accept a correct change, and is the last defense where `checkHistory` passes.
        await cluster.roll(after, writes, size > 1 && caught === undefined ? CANARY_MS : undefined);
        if (afterSwitch !== undefined) await nodes.sleep(2 * SETTLE_MS);
        await cluster.serve(after, afterSwitch === undefined ? writes : [afterSwitch]);
        check("deploy");

        await cluster.roll(before, [SALE]);
        check("rollback");

        await nodes.closeAll();
        const errors = nodes.log.filter(({ level }) => level === "error").map(({ message }) => message);
        if (cluster.verdict === "reported") expectErrors(nodes, ...errors);
      });
    }
  }
}
