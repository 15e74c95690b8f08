import { MosaikError, type On, type Receipt } from "../../../../src/index.ts";
import { defineCell, defineSet } from "../../../compat/builds/builds.ts";
import { RunViolation } from "../../invariants/index.ts";
import { type Client, type Home, isAlive, pause, type Usage } from "./client.ts";

const Latest = defineCell<number>("latest attempt");
/** The ids of the writes that took effect. */
const Attempts = defineSet<number>("attempts");

/** More writes than a session remembers individually. */
const BURST = 80;
const ABANDONED = new Error("abandoned");

interface Abandoned {
  readonly id: number;
  readonly receipt: Receipt;
}

/**
 * Clients abort writes that are in flight, and ask any member what became of them. Most of the writes are transactions on one cell, so the group
 * rejects many of them. Every answer of `outcomeOf` must match the state.
 */
export class OutcomeUsage implements Usage {
  readonly #members: () => readonly Home[];
  /** What the call or `outcomeOf` reported, by the id of the write. */
  readonly #answers = new Map<number, { readonly isApplied: boolean; readonly node: string }>();
  #hadBurst = false;

  /** @param members - returns the members that are running */
  constructor(members: () => readonly Home[]) {
    this.#members = members;
  }

  async operate(client: Client): Promise<void> {
    const { random, home } = client;
    // One burst per run keeps the run cheap.
    const isBurst = !this.#hadBurst && random.chance(1, 20);
    this.#hadBurst ||= isBurst;
    const controller = new AbortController();
    const count = isBurst ? BURST : random.between(1, 2);
    const writes = Array.from({ length: count }, () => this.#write(client, controller.signal));
    const aborting = pause(home, random.between(0, 2)).then(() => controller.abort(ABANDONED));
    const [abandoned] = await Promise.all([Promise.all(writes), aborting]);
    await pause(home, random.between(1, 50));
    if (!isAlive(home)) return;
    const asked = random.pick(this.#members());
    const asking = Promise.all(abandoned.map((write) => write && this.#ask(client, asked, write)));
    await client.unlessDead(asked, asking);
  }

  evaluate({ group, node }: Home): void {
    for (const [id, answer] of this.#answers) {
      if (group.collection(Attempts).has(id) === answer.isApplied) continue;
      const [said, found] = answer.isApplied ? ["applied", "lacks"] : ["not applied", "has"];
      throw new RunViolation(
        "outcomes",
        `${answer.node} reported write ${id} as ${said}, but ${node.name} ${found} it`,
      );
    }
  }

  /** @returns the write, if its outcome is unknown */
  async #write(client: Client, signal: AbortSignal): Promise<Abandoned | undefined> {
    const { group, random } = client;
    const id = client.unique();
    const [latest, attempts] = [group.collection(Latest), group.collection(Attempts)];
    const run = (on: On): void => {
      on(latest).set((latest.get() ?? 0) + 1);
      on(attempts).add(id);
    };
    const isPlain = random.chance(1, 8);
    const written = await client.call<unknown>(
      "an aborted write",
      (options) =>
        isPlain ? attempts.add(id, { ...options, signal }) : group.transaction(run, { ...options, signal }),
      () => signal.aborted,
    );
    if (written.type !== "unknown")
      this.#answers.set(id, { isApplied: written.type === "ok", node: client.home.node.name });
    if (written.type !== "unknown" || !MosaikError.is(written.error, "outcome-unknown")) return undefined;
    return { id, receipt: written.error.details.receipt };
  }

  async #ask(client: Client, asked: Home, { id, receipt }: Abandoned): Promise<void> {
    const answer = await client.call(
      "outcomeOf",
      (options) => asked.group.outcomeOf(receipt, options),
      (error) => MosaikError.is(error, "command-rejected", "result-unavailable", "outcome-unknown"),
      asked,
    );
    const node = asked.node.name;
    if (answer.type === "ok") this.#answers.set(id, { isApplied: answer.value !== undefined, node });
    else if (MosaikError.is(answer.error, "result-unavailable")) this.#answers.set(id, { isApplied: true, node });
    else if (MosaikError.is(answer.error, "command-rejected")) this.#answers.set(id, { isApplied: false, node });
  }
}
