import { deepEqual } from "node:assert/strict";
import type { Nodes } from "../../../support/groups/nodes.ts";
import { Fleet } from "../fleet-kit.ts";

/** The names of a StatefulSet's pods, such as `p0`. */
export const podsOf = (set: string, ordinals: string): string[] => [...ordinals].map((ordinal) => set + ordinal);

export const changesIn = ({ log }: Nodes): number => log.filter(({ message }) => / a voter$/.test(message)).length;

/** A fleet whose members pass the digit at the end of their name as `formation`. */
export class Pods extends Fleet {
  readonly #nodes: Nodes;

  constructor(nodes: Nodes) {
    super(nodes);
    this.#nodes = nodes;
  }

  override async join(names: readonly string[], options?: Parameters<Fleet["join"]>[1]): Promise<void> {
    for (const name of names) {
      const formation = Number(name.at(-1));
      await super.join([name], options?.leadership === "observer" ? options : { expect: 3, formation, ...options });
    }
  }

  /** Starts `p0` to `p2`, adds 7 to the counter, and then starts these pods one by one. */
  async scaleUp(ordinals: string, options?: Parameters<Fleet["join"]>[1]): Promise<void> {
    await this.start(podsOf("p", "012"), options);
    await this.of("p0").execute({ add: 7 });
    for (const name of podsOf("p", ordinals)) await this.grow([name], options);
    await this.#nodes.sleep(5_000);
  }

  /** Closes each member after its delay. */
  async closeAfter(delaysMs: Readonly<Record<string, number>>): Promise<void> {
    await Promise.all(
      Object.entries(delaysMs).map(([name, delayMs]) => this.#nodes.sleep(delayMs).then(() => this.close([name]))),
    );
  }

  /** @param absent - the number of voters that are not running */
  assertVoters(names: readonly string[], absent = 0): void {
    deepEqual(this.voters, { names: names.toSorted(), count: names.length + absent });
  }
}
