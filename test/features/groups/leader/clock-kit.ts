import { ok } from "node:assert/strict";
import { defineMachine, type Group } from "../../../../src/index.ts";
import { SimDisk } from "../../../../src/storage/index.ts";
import type { NodeOptions, Nodes } from "../../../support/groups/nodes.ts";

export const DAY_MS = 86_400_000;

const define = (clock?: "pausing") =>
  defineMachine("stamps", {
    clock,
    state: () => ({ count: 0 }),
    commands: { now: () => Date.now(), count: (state) => ++state.count },
  });
export const Pausing = define("pausing");
export const Wall = define();
export type Stamps = Group<typeof Wall>;

/** Asserts that a command sees the true time plus `offsetMs`. */
export async function assertTime(nodes: Nodes, group: Stamps, offsetMs = 0, toleranceMs = 200): Promise<void> {
  const { result } = await group.execute("now");
  const seenMs = result - nodes.world.env("sim").clock.wallMs();
  ok(Math.abs(seenMs - offsetMs) <= toleranceMs, `the group's clock is off by ${seenMs} ms, expected ${offsetMs}`);
}

/** Voters with disks, whose wall clocks a test can set. */
export class Voters {
  readonly #nodes: Nodes;
  readonly #names: readonly string[];
  readonly #disks = new Map<string, SimDisk>();
  readonly #groups = new Map<string, Stamps>();

  constructor(nodes: Nodes, names: readonly string[] = ["ada", "bob", "cyd"]) {
    this.#nodes = nodes;
    this.#names = names;
  }

  /** Starts or restarts these voters, and waits until they are online. */
  async start(machine: typeof Wall, names = this.#names, options: NodeOptions = {}): Promise<this> {
    const nodes = this.#nodes;
    for (const name of names) {
      if (nodes.has(name)) await nodes.network(name).close();
      const disk = this.#disks.get(name) ?? new SimDisk(name, nodes.world.random.fork(name));
      this.#disks.set(name, disk);
      const network = await nodes.start(name, { disk, ...options });
      this.#groups.set(name, network.groups.join("stamps", { machine, expect: this.#names.length }));
    }
    await nodes.within(30_000, Promise.all(names.map((name) => this.group(name).when.online())));
    return this;
  }

  group(name: string): Stamps {
    return this.#groups.get(name) as Stamps;
  }

  async elect(name: string): Promise<Stamps> {
    const group = this.group(name);
    await group.when.online();
    if (!group.isLeader) await group.transferLeadership(this.#nodes.network(name).peerId);
    return group;
  }

  stepClocks(byMs: number, names = this.#names): void {
    for (const name of names) this.#nodes.world.node(name).jumpWallClock(byMs);
  }

  async crashFor(ms: number): Promise<void> {
    for (const name of this.#names) {
      this.#nodes.kill(name);
      this.#disks.get(name)?.crash();
    }
    await this.#nodes.sleep(ms);
  }
}
