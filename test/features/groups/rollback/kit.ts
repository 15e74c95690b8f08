import { deepEqual, equal, ok } from "node:assert/strict";
import type { ProblemCode } from "../../../../src/env/index.ts";
import type { OpenOptions } from "../../../../src/groups/index.ts";
import type { MemberId } from "../../../../src/raft/index.ts";
import { SimDisk } from "../../../../src/storage/index.ts";
import { Counter, type Counters, counted, type NodeOptions, type Nodes } from "../../../support/groups/nodes.ts";

/** A leader keeps its term while a follower restarts, even if it has no quorum meanwhile. */
export const PATIENT = { electionTimeoutMs: 4_000 };

/** A node with a disk that outlives its processes. */
export class Pod {
  readonly name: string;
  readonly disk: SimDisk;
  /** Used from the next start on. */
  options: NodeOptions;
  group!: Counters;
  readonly #nodes: Nodes;
  readonly #tuning: OpenOptions["tuning"];

  constructor(nodes: Nodes, name: string, tuning?: OpenOptions["tuning"], options: NodeOptions = {}) {
    this.name = name;
    this.disk = new SimDisk(name, nodes.world.random.fork(`disk/${name}`));
    this.options = options;
    this.#nodes = nodes;
    this.#tuning = tuning;
  }

  get storeId(): string {
    return this.#inspect().storeId;
  }

  get problems(): readonly ProblemCode[] {
    const { problems } = this.#nodes.network(this.name).status();
    return problems.map(({ code }) => code);
  }

  async start(options: object = {}): Promise<void> {
    const network = await this.#nodes.start(this.name, { disk: this.disk, ...this.options });
    this.group = network.groups.join("counter", {
      expect: 3,
      machine: Counter,
      tuning: this.#tuning ?? {},
      ...options,
    });
  }

  kill(): void {
    this.#nodes.kill(this.name);
    this.disk.crash();
  }

  /** Takes a snapshot of the volume. @returns a function that kills the node and puts the snapshot back */
  snapshot(): () => void {
    const copy = this.disk.copy();
    const { invariants } = this.#nodes;
    const member = invariants.presentOf(this.#nodes.network(this.name).peerId, this.#inspect().id)?.member;
    return () => {
      this.kill();
      this.disk.putBack(copy);
      invariants.excuseRollback(member as MemberId);
    };
  }

  /** Takes a snapshot and restarts, so that the others remember a later opening than the snapshot has. */
  async snapshotBeforeRestart(): Promise<() => void> {
    const rollBack = this.snapshot();
    this.kill();
    await this.start();
    await this.ready();
    await this.#nodes.sleep(1_000);
    return rollBack;
  }

  async ready(withinMs = 20_000): Promise<void> {
    await this.#nodes.within(withinMs, this.#nodes.network(this.name).when.ready(), `the readiness of ${this.name}`);
  }

  #inspect() {
    const [group] = this.#nodes.network(this.name).inspect().groups as { id: never; storeId: string }[];
    ok(group !== undefined);
    return group;
  }
}

/** Three voters on disk, whose counter is 0. The leader is first. */
export async function startPods(
  nodes: Nodes,
  tuning?: OpenOptions["tuning"],
  options?: NodeOptions,
): Promise<[Pod, Pod, Pod]> {
  const pods = ["ada", "bob", "cyd"].map((name) => new Pod(nodes, name, tuning, options));
  for (const pod of pods) await pod.start();
  await nodes.within(20_000, Promise.all(pods.map(({ group }) => group.execute({ add: 0 }))));
  await nodes.sleep(100);
  return pods.sort((a, b) => Number(b.group.isLeader) - Number(a.group.isLeader)) as [Pod, Pod, Pod];
}

/** Adds five to the counter, in five entries, and lets every voter acknowledge them. */
export async function addFive(nodes: Nodes, { group }: Pod): Promise<void> {
  for (let count = 0; count < 5; count++) await nodes.within(20_000, group.execute({ add: 1 }));
  await nodes.sleep(300);
}

/** Checks that this member has the five writes, and that its vote keeps the group writing when `other` dies. */
export async function expectFullVoter(nodes: Nodes, pod: Pod, other?: Pod): Promise<void> {
  await pod.ready();
  equal(await nodes.within(20_000, counted(pod.group, "strong")), 5);
  other?.kill();
  equal((await nodes.within(20_000, pod.group.execute({ add: 1 }), "a write")).result, 6);
}

export function expectStores(pods: readonly Pod[], storeIds: readonly string[]): void {
  deepEqual(
    pods.map(({ storeId }) => storeId),
    storeIds,
  );
}

/** Starts a second process on a copy of the running pod's volume, lets it acknowledge writes, and removes it. */
export async function runClone(nodes: Nodes, original: Pod, writer: Pod): Promise<void> {
  const clone = new Pod(nodes, "clone", undefined, { ...original.options, identitySeed: original.disk.identitySeed });
  clone.disk.putBack(original.disk.copy());
  await clone.start();
  await nodes.sleep(3_000);
  await addFive(nodes, writer);
  await nodes.sleep(15_000);
  clone.kill();
}
