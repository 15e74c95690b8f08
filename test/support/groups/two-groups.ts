import { ok } from "node:assert/strict";
import type { OpenOptions, RoleOptions } from "../../../src/groups/index.ts";
import { NetworkHealth } from "../../../src/http/health.ts";
import { SimDisk } from "../../../src/storage/index.ts";
import { Counter, type Counters, type NodeOptions, type Nodes } from "./nodes.ts";

interface Inspected {
  readonly incarnation: Counters["id"];
  readonly voters: readonly string[];
}

/** Nodes on disk that may end up in two incarnations of one group, and what a load balancer and an operator see of them. */
export class TwoGroups {
  readonly #nodes: Nodes;
  readonly #machine: typeof Counter;
  readonly #disks = new Map<string, SimDisk>();
  readonly #groups = new Map<string, Counters>();
  readonly #probes = new Map<string, NetworkHealth>();

  constructor(nodes: Nodes, machine = Counter) {
    this.#machine = machine;
    this.#nodes = nodes;
    nodes.invariants.allowRivals();
  }

  /** Starts or restarts these nodes. @param options.apartFrom - nodes that they cannot reach until `heal` */
  async start(
    names: readonly string[],
    options: {
      apartFrom?: readonly string[];
      join?: RoleOptions & OpenOptions;
      node?: NodeOptions;
    } = {},
  ): Promise<void> {
    const nodes = this.#nodes;
    for (const name of names) {
      const disk = this.#disks.get(name) ?? new SimDisk(name, nodes.world.random.fork(`disk/${name}`));
      this.#disks.set(name, disk);
      const network = await nodes.start(name, { disk, ...options.node });
      nodes.cut([name], options.apartFrom ?? []);
      this.#groups.set(
        name,
        network.groups.join("counter", { ...(options.join ?? { expect: 3 }), machine: this.#machine }),
      );
      this.#probes.set(name, NetworkHealth.of(network));
    }
  }

  /** Starts a stopped node with its disk under a new name, and so at a new address. */
  async move(from: string, to: string): Promise<void> {
    this.#disks.set(to, this.#disks.get(from) as SimDisk);
    this.#disks.delete(from);
    await this.start([to]);
  }

  kill(names: readonly string[]): void {
    for (const name of names) {
      this.#nodes.kill(name);
      this.#disks.get(name)?.crash();
    }
  }

  group(name: string): Counters {
    return this.#groups.get(name) as Counters;
  }

  inspect(name: string): Inspected {
    return this.#nodes.network(name).inspect().groups[0] as unknown as Inspected;
  }

  /** Those of these nodes that `status().ready` or `/readyz` shows as ready. */
  ready(names: readonly string[]): string[] {
    return names.filter((name) => this.#nodes.network(name).status().ready || this.#passesProbe(name));
  }

  /** Waits until both `status().ready` and `/readyz` show these nodes as ready. */
  async untilReady(names: readonly string[], withinMs = 60_000): Promise<void> {
    const isReady = (name: string): boolean => this.#nodes.network(name).status().ready && this.#passesProbe(name);
    await this.until(() => names.every(isReady), withinMs);
  }

  async until(condition: () => boolean, withinMs = 60_000): Promise<void> {
    const endMs = this.#nodes.nowMs() + withinMs;
    while (!condition()) {
      ok(this.#nodes.nowMs() <= endMs, `not within ${withinMs} ms: ${condition}`);
      await this.#nodes.sleep(100);
    }
  }

  /** Those of these nodes that report the problem. */
  reporting(code: string, names: readonly string[]): string[] {
    const problemsOf = (name: string) => this.#nodes.network(name).status().problems;
    return names.filter((name) => problemsOf(name).some((problem) => problem.code === code));
  }

  /** Closes all nodes, and accepts the errors about a split brain in their logs. */
  async endAsRivals(): Promise<void> {
    const { log } = this.#nodes;
    await this.#nodes.closeAll();
    log.push(...log.splice(0).filter(({ message }) => !message.startsWith("rival-incarnation")));
  }

  #passesProbe(name: string): boolean {
    return this.#probes.get(name)?.obstacles([]).length === 0;
  }
}
