import { equal } from "node:assert/strict";
import type { OpenOptions, RoleOptions } from "../../../src/groups/index.ts";
import { SimDisk } from "../../../src/storage/index.ts";
import { Counter, type Counters, type Nodes } from "../../support/groups/nodes.ts";

type Options = RoleOptions & OpenOptions;

/** Named nodes that keep their disks. A name that starts with `script` has none. */
export class Fleet {
  readonly groups = new Map<string, Counters>();
  readonly #nodes: Nodes;
  readonly #disks = new Map<string, SimDisk>();

  constructor(nodes: Nodes) {
    this.#nodes = nodes;
  }

  diskOf(name: string): SimDisk {
    const disk = this.#disks.get(name) ?? new SimDisk(name, this.#nodes.world.random.fork(name));
    this.#disks.set(name, disk);
    return disk;
  }

  async boot(name: string) {
    const disk = this.diskOf(name);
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

export const namesOf = (count: number): string[] => [..."abcdefghij".slice(0, count)];
