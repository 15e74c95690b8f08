import { MosaikError, type SeededRandom } from "../../../../../src/env/index.ts";
import { RunViolation } from "../../../invariants/index.ts";
import { comes } from "../../nodes/operators.ts";
import { type Cluster, TUNING } from "./cluster.ts";
import { isNewer, type Member } from "./member.ts";
import { drawFate, drawGapMs, type Fate } from "./plan.ts";
import { Promises } from "./promises.ts";

/** `recover` searches for other members this long before it writes the new store. */
const SEARCH_MS = 1_000;
/** A split brain that is reported for longer than this does not resolve automatically. */
const RIVAL_MS = 13_000;

/** One loss of the quorum, until the group is whole again. Recoveries race with each other, and with the voters that return. */
export class Outage {
  readonly promises: Promises;
  readonly #cluster: Cluster;
  readonly #random: SeededRandom;
  readonly #incarnation: string;
  readonly #lost = new Map<Member, Fate>();
  readonly #survivors: readonly Member[];
  readonly #isQuiet: boolean;
  /** The members that are behind a partition until it heals. */
  #apart: readonly Member[] = [];
  /** The survivors whose connections to the lost voters stay half-open until they time out. */
  #lagging: readonly Member[] = [];
  /** The partition is between the survivors, who all see the voters exit. Only with `autoRecover`, and without an operator. */
  readonly #areSurvivorsSplit: boolean;

  constructor(cluster: Cluster, random: SeededRandom) {
    this.#cluster = cluster;
    this.#random = random;
    const { members, plan, simulation } = cluster;
    const { group, incarnation } = members[0] as Member;
    this.#incarnation = incarnation as string;
    const voters = members.filter(({ node }) =>
      group.members.some(({ id, role }) => id === node.peerId && role === "voter"),
    );
    // Without `autoRecover`, the learners of an in-memory group discard their copies once all voters are lost.
    const mayLoseAll = plan.learners > 0 && (plan.isDurable || plan.autoRecover);
    const count = (plan.voters + 1) / 2 + (mayLoseAll || plan.voters > 3 ? random.pick([0, 0, 1]) : 0);
    while (this.#lost.size < count) this.#lost.set(random.pick(voters), drawFate(random, plan));
    this.#survivors = members.filter((member) => !this.#lost.has(member));
    this.#isQuiet = random.chance(1, 3);
    const isAnyPartitioned = [...this.#lost.values()].includes("partitioned");
    this.#areSurvivorsSplit =
      plan.autoRecover && !isAnyPartitioned && this.#survivors.length > 1 && random.chance(1, 3);
    this.promises = new Promises(simulation, {
      incarnation: this.#incarnation,
      survivors: this.#survivors,
      isQuiet: this.#isQuiet,
      autoRecoverAfterMs: plan.autoRecover ? TUNING.removeDeadAfterMs : undefined,
    });
  }

  async play(): Promise<void> {
    const { simulation, plan, writes } = this.#cluster;
    const random = this.#random;
    const fates = Array.from(this.#lost, ([{ name }, fate]) => `${name} ${fate}`);
    simulation.trace.add("sim", `the quorum is lost${this.#isQuiet ? " without writes" : ""}: ${fates.join(", ")}`);
    const heal = await this.#loseQuorum();
    await this.#checkSurvivors();
    // Each actor aims at the moment of the recovery, or waits until that is over.
    const dueMs = plan.autoRecover ? TUNING.removeDeadAfterMs : 2 * SEARCH_MS;
    const operators = this.#areSurvivorsSplit ? 0 : random.pick(plan.autoRecover ? [0, 0, 1] : [1, 2, 2]);
    await Promise.all([
      ...Array.from({ length: operators }, () => this.#operate(dueMs - SEARCH_MS + drawGapMs(random))),
      this.#bringBack(dueMs, heal),
    ]);
    await this.#settle();
    writes.mayWrite = () => true;
    if (this.promises.recoveries.length > 0) simulation.faults.count("recover");
  }

  /** @returns a function that heals the partition */
  async #loseQuorum(): Promise<() => void> {
    const [cluster, random] = [this.#cluster, this.#random];
    const { simulation, writes } = cluster;
    let endLag = (): void => {};
    if (this.#isQuiet) {
      writes.mayWrite = ({ incarnation }) => incarnation !== undefined && incarnation !== this.#incarnation;
      await simulation.sleep(3_000);
    } else {
      const doAllLag = random.chance(1, 2);
      this.#lagging = this.#survivors.filter(() => doAllLag || random.chance(1, 3));
      const reconnect = cluster.partition(this.#lagging);
      endLag = () => {
        // The connections would otherwise deliver the entries that the partition has held up.
        for (const { node } of this.#lagging)
          for (const lost of this.#lost.keys()) simulation.breakConnections("half-open", node, lost.node);
        reconnect();
      };
      await simulation.sleep(random.between(0, 1_500));
      await Promise.race([writes.next(), simulation.sleep(1_000)]);
    }
    const isApart = (fate: Fate): boolean => fate === "partitioned" || (fate === "restarts" && random.chance(1, 3));
    this.#apart = this.#areSurvivorsSplit
      ? [random.pick(this.#survivors)]
      : [...this.#lost].filter(([, fate]) => isApart(fate)).map(([member]) => member);
    const heal = cluster.partition(this.#apart, this.#areSurvivorsSplit ? this.#survivors : undefined);
    for (const member of this.#apart) this.promises.unresponsive.add(member);
    endLag();
    for (const [member, fate] of this.#lost) {
      if (fate === "partitioned") continue;
      const silent = random.chance(1, 3);
      if (silent) this.promises.unresponsive.add(member);
      member.node.crash({ silent });
    }
    return heal;
  }

  /**
   * Until a recovery, the survivors report `no-quorum` and reject commands, but answer weak reads. A lagging survivor is only `offline` until its
   * half-open connections time out, and a survivor that saw the voters exit may recover the group automatically before that.
   */
  async #checkSurvivors(): Promise<void> {
    const isDown = ({ group }: Member): boolean => group.state === "no-quorum";
    const { recoveries } = this.promises;
    const reported = new Set<Member>();
    await this.#cluster.expect("the survivors report `no-quorum`", () => {
      if (recoveries.length > 0)
        return this.#survivors.every((one) => reported.has(one) || this.#lagging.includes(one));
      for (const member of this.#survivors.filter(isDown)) reported.add(member);
      return this.#survivors.every(isDown);
    });
    if (recoveries.length > 0) return;
    for (const member of this.#survivors) this.#cluster.writes.checkpoint(member, new Map())(await member.read("weak"));
    const member = this.#random.pick(this.#survivors);
    if ((await this.#cluster.writes.write(member, 50)) && member.incarnation === this.#incarnation)
      throw new RunViolation("one-history", `${member.name} acknowledged a command without a quorum`);
  }

  /** An operator calls `recover` on any survivor, and follows the advice of a `newer-log` rejection. The process may die during the call. */
  async #operate(afterMs: number): Promise<void> {
    const { simulation, plan } = this.#cluster;
    await simulation.sleep(afterMs);
    const member = this.#random.pick(this.#survivors);
    const diesAfterMs =
      plan.isDurable && this.#random.chance(1, 4) ? SEARCH_MS + this.#random.between(0, 80) : undefined;
    const recovering = this.#recover(member);
    if (diesAfterMs !== undefined) {
      await simulation.sleep(diesAfterMs);
      if (member.isUp) await member.node.restart();
    }
    await recovering;
  }

  async #recover(member: Member): Promise<void> {
    if (!member.isUp) return;
    const { simulation, context, members } = this.#cluster;
    const { node, group } = member;
    let newer: Member | undefined;
    simulation.trace.add("sim", `calls recover on ${member.name}`);
    const onRejected = this.promises.onCall(member);
    const call = group.recover({ acceptDataLoss: true }).catch((error: unknown) => {
      if (!MosaikError.is(error, "recover-refused"))
        throw new RunViolation("unexplained-failure", `recover on ${member.name}: ${error}`, error);
      onRejected();
      const { reason, peers } = error.details;
      simulation.trace.add("sim", `recover on ${member.name} is rejected: ${reason}`);
      if (reason === "newer-log") newer = members.find((one) => peers.includes(one.node.peerId));
    });
    await context.waits.ends(node, "recover", call);
    if (newer !== undefined) await this.#recover(newer);
  }

  async #bringBack(dueMs: number, heal: () => void): Promise<void> {
    const { simulation } = this.#cluster;
    const returns = [...this.#lost].map(async ([member, fate]) => {
      if (fate === "partitioned") return;
      await this.#pickMoment(dueMs);
      this.promises.unresponsive.delete(member);
      if (fate === "replaced") return this.#cluster.replace(member, this.#random.chance(1, 2));
      await member.node.restart();
      if (!this.#apart.includes(member)) await this.promises.followReturn(member);
    });
    const healing = async (): Promise<void> => {
      await this.#pickMoment(dueMs);
      // The old voters get the time to elect a leader among themselves.
      if (this.#apart.length > 1) await simulation.sleep(this.#random.pick([0, 5_000]));
      for (const member of this.#apart) this.promises.unresponsive.delete(member);
      heal();
    };
    await Promise.all([...returns, healing()]);
  }

  /** Waits until shortly before or after the recovery is due, or until it has happened or is overdue. */
  async #pickMoment(dueMs: number): Promise<void> {
    const { simulation, context } = this.#cluster;
    const { recoveries } = this.promises;
    const gapMs = drawGapMs(this.#random);
    if (this.#random.chance(1, 3)) return simulation.sleep(Math.max(0, dueMs + this.#random.pick([-gapMs, gapMs])));
    if (await comes(context, dueMs + 12_000, () => recoveries.length > 0, 20)) return simulation.sleep(gapMs);
    const [silent] = this.promises.unresponsive;
    if (!this.#cluster.plan.autoRecover || silent === undefined) return;
    if (!this.#survivors.some((member) => member.isOnline || member.reports("waiting")))
      throw new RunViolation("recovery-needs-proof", `no member reports \`waiting\`: ${this.#survivors.join("; ")}`);
  }

  /** All nodes are back. The group must become whole, or else report a split brain, which the operator resolves. */
  async #settle(): Promise<void> {
    const cluster = this.#cluster;
    const { members, simulation, plan, context } = cluster;
    const isServed = (): boolean => members.some(({ isOnline }) => isOnline);
    for (let attempts = 0; !plan.autoRecover && attempts < 3; attempts++) {
      if (await comes(context, 5_000, isServed, 100)) break;
      await this.#recover(this.#survivors.reduce((a, b) => (isNewer(b.group.logEnd, a.group.logEnd) ? b : a)));
    }
    const isApart = (member: Member): boolean => member.incarnation === undefined || member.reports("rival");
    let splitSinceUs: number | undefined;
    const isSettled = (): boolean => {
      const { nowUs } = simulation.world;
      const isSplit = isServed() && members.every(isApart);
      splitSinceUs = isSplit ? (splitSinceUs ?? nowUs) : undefined;
      return cluster.isWhole || nowUs - (splitSinceUs ?? nowUs) > RIVAL_MS * 1_000;
    };
    await cluster.expect("the group is whole, or its members report `rival`", isSettled, 500);
    const { isWhole } = cluster;
    this.promises.checkReport();
    await cluster.checkJournals();
    if (isWhole) return;
    simulation.faults.count("rival");
    this.promises.checkRivals(members);
    await cluster.keepOnly(this.#random.pick(members.filter(({ isOnline }) => isOnline)).incarnation as string);
    await cluster.expect("the group is whole after `discard`", () => cluster.isWhole);
    await cluster.checkJournals();
  }
}
