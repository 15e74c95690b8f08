import type { CollectionGroup, Written } from "../../../../src/index.ts";
import { defineList, definePriorityQueue } from "../../../compat/builds/builds.ts";
import { RunViolation } from "../../invariants/index.ts";
import type { Client, Home, Usage } from "./client.ts";

const List = defineList<number>("list");
const Ranking = definePriorityQueue<number, null>("ranking");

type CallOptions = { readonly timeoutMs: number };

/** A collection into which clients put items, and from which they take them. */
interface Stock {
  readonly name: string;
  readonly put: (group: CollectionGroup, item: number, options: CallOptions) => Written<unknown>;
  readonly take: (group: CollectionGroup, options: CallOptions) => Written<number | undefined>;
  readonly items: (group: CollectionGroup) => Iterable<number>;
}

const itemOf = async (taken: Written<{ readonly key: number } | undefined>): Written<number | undefined> => {
  const { position, result } = await taken;
  return { position, result: result?.key };
};

export const STOCKS: readonly Stock[] = [
  {
    name: "list",
    put: (group, item, options) => group.collection(List).push(item, options),
    take: (group, options) => group.collection(List).shift(options),
    items: (group) => group.collection(List),
  },
  {
    name: "ranking",
    put: (group, item, options) =>
      group.collection(Ranking).set({ key: item, value: null, priority: item % 7 }, options),
    take: (group, options) => itemOf(group.collection(Ranking).takeMin(options)),
    items: (group) => Array.from(group.collection(Ranking), ({ key }) => key),
  },
];

/** Each item is taken once, or is still there. None is lost, unless the call that took it had an unknown outcome. */
export class StockUsage implements Usage {
  readonly #stock: Stock;
  readonly #put = new Set<number>();
  /** Items whose call had an unknown outcome. */
  readonly #doubtful = new Set<number>();
  readonly #taken = new Set<number>();
  #unknownTakes = 0;

  constructor(stock: Stock) {
    this.#stock = stock;
  }

  async operate(client: Client): Promise<void> {
    if (client.random.chance(1, 2)) await this.#add(client);
    else await this.#take(client);
  }

  evaluate({ group, node }: Home): void {
    const items = new Set(this.#stock.items(group));
    const what = `the ${this.#stock.name} on ${node.name}`;
    for (const item of items) {
      if (this.#taken.has(item)) throw new RunViolation("stocks", `${what} has ${item}, which was taken`);
      if (!this.#put.has(item) && !this.#doubtful.has(item))
        throw new RunViolation("stocks", `${what} has ${item}, which nobody put there`);
    }
    const stray = [...this.#taken].find((item) => !this.#put.has(item) && !this.#doubtful.has(item));
    if (stray !== undefined)
      throw new RunViolation("stocks", `${stray} was taken from ${what}, but its write had failed`);
    const lost = [...this.#put].filter((item) => !items.has(item) && !this.#taken.has(item));
    if (lost.length > this.#unknownTakes)
      throw new RunViolation("stocks", `${what} lost ${lost}, and ${this.#unknownTakes} calls may have taken an item`);
  }

  async #add(client: Client): Promise<void> {
    const item = client.unique();
    // The outcome stays unknown if the process dies meanwhile.
    this.#doubtful.add(item);
    const put = await client.call(`a write to the ${this.#stock.name}`, (options) =>
      this.#stock.put(client.group, item, options),
    );
    if (put.type !== "unknown") this.#doubtful.delete(item);
    if (put.type === "ok") this.#put.add(item);
  }

  async #take(client: Client): Promise<void> {
    this.#unknownTakes++;
    const taken = await client.call(`a take from the ${this.#stock.name}`, (options) =>
      this.#stock.take(client.group, options),
    );
    if (taken.type !== "unknown") this.#unknownTakes--;
    if (taken.type !== "ok" || taken.value.result === undefined) return;
    const { result } = taken.value;
    if (this.#taken.has(result))
      throw new RunViolation("stocks", `${result} was taken twice from the ${this.#stock.name}`);
    this.#taken.add(result);
  }
}
