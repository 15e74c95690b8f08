import { equal } from "node:assert/strict";
import type { NodeOptions, Nodes } from "../../../support/groups/nodes.ts";
import { Fleet } from "../fleet-kit.ts";
import { changesIn, podsOf } from "./pods-kit.ts";

export const NINE = [..."abc"].flatMap((zone) => podsOf(zone, "123"));

/** A fleet whose members are in the zone that the first letter of their name stands for. */
export class ZonedFleet extends Fleet {
  /** Replaces the zone or other options of a node when it next starts. */
  readonly overrides = new Map<string, NodeOptions>();
  isDurable = true;
  readonly #nodes: Nodes;

  constructor(nodes: Nodes) {
    super(nodes);
    this.#nodes = nodes;
  }

  override boot(name: string) {
    const disk = this.isDurable && !name.startsWith("script") ? { disk: this.diskOf(name) } : {};
    return this.#nodes.start(name, { nodeName: name, ...disk, ...(this.overrides.get(name) ?? { zone: name[0] }) });
  }

  /** Starts three members, and then the others one by one, so that they join in this order. */
  async rollOut(names: readonly string[], options?: Parameters<Fleet["join"]>[1]): Promise<void> {
    await this.start(names.slice(0, 3), options);
    for (const name of names.slice(3)) await this.grow([name], options);
    await this.#nodes.sleep(5_000);
  }

  async restart(name: string): Promise<void> {
    await this.close([name]);
    await this.start([name]);
  }

  /** The first letters of the voters, such as `aabbc`. A voter that is down is a question mark. */
  get spread(): string {
    const { names, count } = this.voters;
    const letters = names.map((name) => name[0]);
    return letters.join("").padEnd(count, "?");
  }

  get advisories(): readonly string[] {
    const problems = [...this.groups.keys()].flatMap((name) => this.#nodes.network(name).status().problems);
    return problems.filter(({ code }) => code === "zone-majority").map(({ message }) => message);
  }

  /** Lets each voter lead in turn, and checks that none of them moves a vote. */
  async assertAtRest(): Promise<void> {
    const changes = changesIn(this.#nodes);
    for (const name of this.voters.names) {
      await this.of(name).transferLeadership(this.#nodes.network(name).peerId);
      await this.#nodes.sleep(4_000);
    }
    equal(changesIn(this.#nodes), changes);
  }
}
