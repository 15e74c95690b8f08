import { MosaikError } from "../../../../../src/env/index.ts";
import { RunViolation } from "../../../invariants/index.ts";
import type { CollectionsRunContext } from "../../collections/client.ts";
import { isNewer, type LogEnd, type Member } from "./member.ts";

const TIMEOUTS_MS = [500, 3_000, 30_000];

interface Acknowledged {
  readonly id: number;
  /** The command's result: the index of its id in the journal. */
  readonly slot: number;
  readonly node: string;
  readonly incarnation: string;
  /** The end of the caller's log. Any log of the incarnation that is not older has this write. */
  readonly logEnd: LogEnd;
}

/** Appends ids on every member, and checks journals against what the callers were told. */
export class Writes {
  /** A member sends no new command while this returns false. */
  mayWrite: (member: Member) => boolean = () => true;
  readonly #context: CollectionsRunContext;
  readonly #acknowledged: Acknowledged[] = [];
  readonly #notApplied = new Set<number>();
  #sent = 0;
  #onNext: () => void = () => {};

  constructor(context: CollectionsRunContext) {
    this.#context = context;
  }

  /** Writes until the member's process ends. Some calls wait long enough to outlast a recovery. */
  start(member: Member): void {
    const { node } = member;
    const { simulation, plan } = this.#context;
    const random = simulation.random.fork(`writes/${node.name}/${node.machine.life}`);
    const { env } = node.machine;
    const next = (): void => {
      if (this.#context.isOver) return;
      const written = this.mayWrite(member) ? this.write(member, random.pick(TIMEOUTS_MS)) : Promise.resolve(false);
      written.then(
        () => env.after(random.between(1, plan.thinkMsMax), next),
        (error: unknown) => simulation.world.fail(error),
      );
    };
    next();
  }

  /** @returns true if the write was acknowledged */
  async write(member: Member, timeoutMs: number): Promise<boolean> {
    const { waits, operations } = this.#context;
    const { node, group } = member;
    const id = ++this.#sent;
    try {
      const { result: slot } = await waits.watch(node, "append", group.execute({ append: id }, { timeoutMs }));
      const { incarnation } = member;
      if (incarnation !== undefined)
        this.#acknowledged.push({ id, slot, node: node.name, incarnation, logEnd: group.logEnd });
      operations.ok++;
      this.#onNext();
      return true;
    } catch (error) {
      if (!MosaikError.is(error, "group-offline", "outcome-unknown", "result-unavailable", "closed"))
        throw new RunViolation("unexplained-failure", `append on ${node.name}: ${error}`, error);
      if (error.outcome === "not-applied") this.#notApplied.add(id);
      operations[error.outcome === "not-applied" ? "notApplied" : "unknown"]++;
      return false;
    }
  }

  /** Resolves in the event in which the next write is acknowledged, before the other members know that it is committed. */
  next(): Promise<void> {
    return new Promise((resolve) => {
      this.#onNext = resolve;
    });
  }

  /** Returns a check that a journal has every write that these logs hold and that is acknowledged by now, at the index that the caller got. */
  checkpoint(member: Member, logEnds: ReadonlyMap<string, LogEnd>): (ids: readonly number[]) => void {
    const held = this.#acknowledged.filter(({ incarnation, logEnd }) => {
      const end = logEnds.get(incarnation);
      return end !== undefined && !isNewer(logEnd, end);
    });
    return (ids) => {
      const twice = ids.find((id, slot) => ids.indexOf(id) !== slot);
      if (twice !== undefined) throw new RunViolation("exactly-once", `${member.name} has write ${twice} twice`);
      const rejected = ids.find((id) => this.#notApplied.has(id));
      if (rejected !== undefined)
        throw new RunViolation("outcomes", `write ${rejected} failed as not applied, but ${member.name} has it`);
      const lost = held.find(({ id, slot }) => ids[slot] !== id);
      if (lost === undefined) return;
      const write = `write ${lost.id} (acknowledged on ${lost.node} in ${lost.incarnation.slice(0, 6)})`;
      throw new RunViolation(
        "recovery-keeps-log",
        `${member}, and has ${ids[lost.slot]} at ${lost.slot} instead of ${write}`,
      );
    };
  }
}
