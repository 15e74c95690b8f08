import { defineSet } from "../../../compat/builds/builds.ts";
import { RunViolation } from "../../invariants/index.ts";
import { type Client, type Home, isAlive, type Usage } from "./client.ts";

const Ledger = defineSet<number>("ledger");

interface Acknowledged {
  readonly id: number;
  readonly position: number;
  readonly node: string;
}

/** Clients add unique ids to a set. All acknowledged writes belong to one history, so each of them sees those that were acknowledged before it. */
export class LedgerUsage implements Usage {
  #writes: Acknowledged[] = [];
  readonly #notApplied: number[] = [];
  #count = 0;

  /** The number of writes that were ever acknowledged. */
  get count(): number {
    return this.#count;
  }

  async operate(client: Client): Promise<void> {
    const { home } = client;
    const id = client.unique();
    const previous = this.#writes.at(-1);
    const added = await client.call("add", (options) => home.group.collection(Ledger).add(id, options));
    if (added.type === "failed") this.#notApplied.push(id);
    if (added.type !== "ok") return;
    const write = { id, position: added.value.position, node: home.node.name };
    const twin = this.#writes.find(({ position }) => position === write.position);
    if (twin !== undefined)
      throw new RunViolation("one-history", `${describe(twin)} and ${describe(write)} have the same position`);
    const isMissing = previous !== undefined && isAlive(home) && !home.group.collection(Ledger).has(previous.id);
    if (isMissing && this.#writes.includes(previous))
      throw new RunViolation(
        "one-history",
        `${describe(write)} is in a history without the earlier ${describe(previous)}`,
      );
    this.#writes.push(write);
    this.#count++;
  }

  /** The operator accepts the loss of all writes after this position, by restoring a backup for example. */
  forgetAfter(position: number): void {
    this.#writes = this.#writes.filter((write) => write.position <= position);
  }

  /** Returns a check that a member has all writes that were acknowledged until now. */
  checkpoint(): (home: Home) => void {
    const writes = [...this.#writes];
    return ({ group, node }) => {
      const lost = writes.find(({ id }) => !group.collection(Ledger).has(id));
      if (lost !== undefined) throw new RunViolation("one-history", `${node.name} lacks ${describe(lost)}`);
    };
  }

  evaluate(home: Home): void {
    this.checkpoint()(home);
    const id = this.#notApplied.find((one) => home.group.collection(Ledger).has(one));
    if (id !== undefined)
      throw new RunViolation("outcomes", `write ${id} failed as not applied, but ${home.node.name} has it`);
  }
}

function describe({ id, position, node }: Acknowledged): string {
  return `write ${id} (acknowledged on ${node} at ${position})`;
}
