import { MosaikError, type ProblemCode } from "../../../../../src/env/index.ts";
import { defineMachine, type Group } from "../../../../../src/index.ts";
import type { SimulatedNode } from "../../../../../src/sim/simulation.ts";

export const GROUP = "journal";

/** A list of unique ids, which shows the order of the commands, and any that was applied twice. */
export const Journal = defineMachine("journal", {
  state: (): { ids: number[] } => ({ ids: [] }),
  commands: { append: ({ ids }, id: number) => ids.push(id) - 1 },
  queries: { ids: ({ ids }) => [...ids] },
});

export type LogEnd = Group["logEnd"];

/** Raft's election rule. The checks have their own copy, so that a bug in mosaik's cannot hide itself. */
export function isNewer(a: LogEnd, b: LogEnd): boolean {
  return a.term === b.term ? a.index > b.index : a.term > b.term;
}

/** One node, as its application and its operator see it. */
export class Member {
  readonly node: SimulatedNode;
  /** Where the log last ended, in each incarnation that the node has been in since it got its disk. */
  readonly logEnds = new Map<string, LogEnd>();
  #incarnation: string | undefined;
  #seenEnd: LogEnd | undefined;

  constructor(node: SimulatedNode) {
    this.node = node;
  }

  get name(): string {
    return this.node.name;
  }
  get group(): Group<typeof Journal> {
    return this.node.group(GROUP);
  }
  get isUp(): boolean {
    return this.node.hasGroup(GROUP);
  }
  get isOnline(): boolean {
    return this.isUp && this.group.state === "online";
  }
  /** The incarnation of the node's log. Undefined while the node is down, or has no entries. */
  get incarnation(): string | undefined {
    this.sample();
    return this.#incarnation;
  }

  /** Updates `logEnds`. It calls the slow `inspect` only if the log may belong to a different store than before. */
  sample(): void {
    const before = this.#seenEnd;
    const logEnd = this.isUp ? this.group.logEnd : undefined;
    if (logEnd?.index === before?.index && logEnd?.term === before?.term) return;
    const end = logEnd?.index === 0 ? undefined : logEnd;
    this.#seenEnd = end;
    if (end === undefined) this.#incarnation = undefined;
    else if (before?.term !== end.term) this.#incarnation = this.#inspect().incarnation;
    if (end !== undefined && this.#incarnation !== undefined) this.logEnds.set(this.#incarnation, end);
  }

  #inspect(): { readonly incarnation?: string } {
    return this.node.network.inspect().groups[0] as { readonly incarnation?: string };
  }

  reports(code: ProblemCode): boolean {
    return this.node.network.status().problems.some((problem) => problem.code === code);
  }

  async isReady(): Promise<boolean> {
    try {
      await this.node.network.when.ready({ timeoutMs: 1 });
      return true;
    } catch (error) {
      if (MosaikError.is(error, "timeout", "group-offline")) return false;
      throw error;
    }
  }

  async read(consistency: "strong" | "weak"): Promise<readonly number[]> {
    return (await this.group.query("ids", { consistency })).result;
  }

  toString(): string {
    if (!this.isUp) return `${this.name} is down`;
    const { state, logEnd, votersConnected, voters } = this.group;
    const problems = this.node.network.status().problems.map(({ code }) => code);
    const log = `${this.incarnation?.slice(0, 6)} at ${logEnd.index}/${logEnd.term}`;
    return `${this.name} is ${state} in ${log} with ${votersConnected} of ${voters} voters [${problems}]`;
  }
}
