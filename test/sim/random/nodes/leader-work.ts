import { MosaikError } from "../../../../src/env/index.ts";
import type { Group } from "../../../../src/groups/index.ts";
import type { SimulatedNode } from "../../../../src/sim/simulation.ts";
import type { IncarnationId } from "../../../../src/storage/index.ts";
import { RunViolation } from "../../invariants/index.ts";
import type { PendingCalls } from "./waits.ts";

interface Work {
  readonly node: SimulatedNode;
  readonly life: number;
  readonly signal: AbortSignal;
}

/**
 * Gives each member work for `whileLeader`, which ends at once when its signal is aborted. No two members of one incarnation may ever work at the
 * same time.
 */
export class LeaderWork {
  readonly #waits: PendingCalls;
  readonly #incarnationOf: (node: SimulatedNode) => IncarnationId | undefined;
  readonly #fail: (violation: unknown) => void;
  readonly #begun = new WeakSet<object>();
  readonly #works = new Map<IncarnationId, Work>();

  constructor(options: {
    waits: PendingCalls;
    incarnationOf: (node: SimulatedNode) => IncarnationId | undefined;
    /** Ends the run. */
    fail: (violation: unknown) => void;
  }) {
    this.#waits = options.waits;
    this.#incarnationOf = options.incarnationOf;
    this.#fail = options.fail;
  }

  /** The member works whenever it leads, as long as this handle is open. A second call for one handle does nothing. */
  begin(node: SimulatedNode, group: Pick<Group, "whileLeader">): void {
    if (this.#begun.has(group)) return;
    this.#begun.add(group);
    const { life } = node.machine;
    const working = group.whileLeader(({ signal }) => this.#work({ node, life, signal }));
    this.#waits.watch(node, "whileLeader", working).catch((error: unknown) => {
      // The call also rejects if the member's disk failed.
      if (!MosaikError.is(error)) this.#fail(error);
    });
  }

  async #work(work: Work): Promise<void> {
    const incarnation = this.#incarnationOf(work.node);
    if (incarnation === undefined) return;
    const other = this.#works.get(incarnation);
    if (other !== undefined && isGoingOn(other)) {
      const text = `${work.node.name} began its work as leader, and ${other.node.name} was not told to end`;
      this.#fail(new RunViolation("one-lease", text));
    }
    this.#works.set(incarnation, work);
    await new Promise((resolve) => work.signal.addEventListener("abort", resolve, { once: true }));
  }
}

/** True if the work goes on, and was not told to end. A paused process cannot be told: `term` protects against its work. */
function isGoingOn({ node, life, signal }: Work): boolean {
  return node.machine.life === life && node.isUp && !node.isPaused && !signal.aborted;
}
