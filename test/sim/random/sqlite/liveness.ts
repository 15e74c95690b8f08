import { MosaikError, type SeededRandom } from "../../../../src/env/index.ts";
import type { SimulatedNode } from "../../../../src/sim/simulation.ts";
import { RunViolation } from "../../invariants/index.ts";
import { expectService, pickExpendable } from "../bare-majority.ts";
import { shuffled } from "../scaling/fleet.ts";
import { insertOf, readEverything } from "./bank.ts";
import { largeWrite } from "./extras.ts";
import type { Attempt, Ledger } from "./ledger.ts";
import type { Home, Members } from "./members.ts";
import type { SqlitePlan } from "./plan.ts";
import type { Shipments } from "./shipments.ts";

/** The manual promises that the writer lock of a silent holder passes on by then. */
export const LEASE_MS = 5_000;
/** A waiting write checks the lock four times a second, and must then be committed. */
const NOTICE_MS = 1_000;
/** Leases run on the group's time, which may stand still until a dead leader is replaced. */
const ELECTION_MS = 3_000;
/** A member that misses so many writes needs a copy of the file, except in the plans with the longest log. */
const MISSED_WRITES = 42;

interface LivenessContext {
  readonly members: Members;
  readonly ledger: Ledger;
  readonly plan: SqlitePlan;
  readonly shipments: Shipments | undefined;
}

/** Checks at the end of a run that the database outlives the holder of its writer lock, and that bare majorities serve it. */
export class Liveness {
  readonly #context: LivenessContext;
  readonly #random: SeededRandom;
  /** The ids of the tellers' transfers start at a million. */
  #lastId = 0;

  constructor(context: LivenessContext) {
    this.#context = context;
    this.#random = context.members.simulation.random.fork("liveness");
  }

  /** All members must be online, and all tellers done. @throws RunViolation */
  async check(): Promise<void> {
    const { members, plan } = this.#context;
    const nodes = shuffled(this.#random, members.simulation.nodes);
    await members.expect("the group can lose any member", () => nodes.every((node) => members.canLose([node])));
    const lost = pickExpendable(nodes, (some) => members.canLose(some));
    await this.#writeInParts(this.#random.pick(members.homes));
    // A member counts the lease from when it applies the holder's last step, and a slow link may still carry that write.
    const position = Math.max(...members.homes.map(({ db }) => db.group.position));
    await members.expect("all have the large write", () =>
      members.homes.every(({ db }) => db.group.position >= position),
    );
    await this.#killWithLock(members.homes.filter(({ node }) => lost.includes(node)));
    await this.#expectService();
    if (!plan.isDurable) return;
    await this.#changeMajority(lost);
    await this.#expectService();
  }

  /** Sends a large write that must succeed, because those of the tellers may all have failed. */
  async #writeInParts({ node, db }: Home): Promise<void> {
    const attempt = this.#newAttempt();
    const { name, statement } = largeWrite(this.#random);
    await db.batch([insertOf(attempt.transfer, true), statement]);
    Object.assign(attempt, { isApplied: true, evidence: "it was acknowledged" });
    this.#context.members.simulation.trace.add(node.name, `has committed ${name}`);
  }

  /** Kills these members while one of them holds the writer lock. */
  async #killWithLock(victims: readonly Home[]): Promise<void> {
    const [holder] = victims;
    if (holder !== undefined) {
      const connection = holder.db.connect();
      const attempt = Object.assign(this.#newAttempt(), { isApplied: false, evidence: "it was never committed" });
      await connection.query("BEGIN IMMEDIATE");
      await connection.query(...insertOf(attempt.transfer, true));
    }
    const timeoutMs = LEASE_MS + NOTICE_MS + (victims.some(({ db }) => db.group.isLeader) ? ELECTION_MS : 0);
    for (const { node } of victims) node.crash({ silent: this.#random.chance(1, 2) });
    if (holder === undefined) return;
    await this.#write(this.#random.pick(this.#context.members.homes), timeoutMs).catch((cause: unknown) => {
      const text = `a write did not succeed within ${timeoutMs} ms after ${holder.node.name} died with the lock: ${cause}`;
      throw new RunViolation("writer-lock-ends", text, cause);
    });
  }

  /** Lets the members that are down fall behind, stops the others, and starts a majority that includes the former. */
  async #changeMajority(lagging: readonly SimulatedNode[]): Promise<void> {
    const { members } = this.#context;
    for (let n = 0; n < MISSED_WRITES; n++) await this.#write(this.#random.pick(members.homes));
    const running = shuffled(this.#random, members.homes).map(({ node }) => node);
    const lost = pickExpendable(running, (some) => members.canLose(some));
    const kept = running.filter((node) => !lost.includes(node));
    const isGraceful = this.#random.chance(2, 3);
    for (const node of isGraceful ? lost : running) node.crash();
    if (isGraceful) await Promise.all(kept.map((node) => node.close().then(() => node.exit())));
    for (const node of lagging) await node.restart();
    for (const node of kept) await node.restart();
  }

  /** Each running member must write, and hold exactly the transfers that were applied. Their jobs must run. */
  async #expectService(): Promise<void> {
    const { members, ledger, shipments } = this.#context;
    await expectService(members.simulation, members.homes, (home) => this.#write(home));
    for (const { node, db } of members.homes) {
      const { statement, postings } = await readEverything(db);
      ledger.checkStatement(`${node.name} in a bare majority`, statement);
      ledger.checkOutcomes(postings);
      await members.expect("a bare majority runs the jobs", () => shipments?.hasAll(statement.ids) !== false);
      shipments?.check(statement.ids);
    }
  }

  async #write({ db }: Home, timeoutMs?: number): Promise<void> {
    const attempt = this.#newAttempt();
    try {
      await db.query(...insertOf(attempt.transfer, true), { timeoutMs });
      Object.assign(attempt, { isApplied: true, evidence: "it was acknowledged" });
    } catch (error) {
      if (MosaikError.is(error) && error.outcome === "not-applied")
        Object.assign(attempt, { isApplied: false, evidence: `it failed with ${error}` });
      throw error;
    }
  }

  /** Records a transfer that moves no money, so that no overdraft can reject it. */
  #newAttempt(): Attempt {
    const attempt = { transfer: { id: ++this.#lastId, source: 0, target: 1, amount: 0 } };
    this.#context.ledger.attempts.set(attempt.transfer.id, attempt);
    return attempt;
  }
}
