import type { Simulation } from "../../../../../src/sim/simulation.ts";
import { RunViolation } from "../../../invariants/index.ts";
import { isNewer, type LogEnd, type Member } from "./member.ts";

/** Members learn within this time that a connected member has recovered the group, or what its log holds. */
const NEWS_MS = 1_000;
/** The ten seconds after which a returning member joins, plus the time to connect and to copy the state. */
const JOIN_MS = 15_000;

interface Recovery {
  readonly member: Member;
  readonly atMs: number;
  /** Where the recovered log ended. */
  readonly end: LogEnd;
  readonly isAutomatic: boolean;
}

/** The facts of one loss of the quorum. */
export interface Loss {
  /** The incarnation that loses its quorum. */
  readonly incarnation: string;
  readonly survivors: readonly Member[];
  /** No application sends a command to the old incarnation, and all its members have all commands. */
  readonly isQuiet: boolean;
  /** How long `autoRecover` must wait. Undefined without it. */
  readonly autoRecoverAfterMs: number | undefined;
}

/** Checks what `docs/operating/quorum-loss.md` promises about who recovers, and about the members that return. `Writes` checks the data. */
export class Promises {
  readonly recoveries: Recovery[] = [];
  /** The members that only time out, so that no member can know whether they have exited. */
  readonly unresponsive = new Set<Member>();
  /** The member of each call of `recover` that has not been rejected. */
  readonly #callers: Member[] = [];
  readonly #incarnations: Set<string>;
  readonly #simulation: Simulation;
  readonly #loss: Loss;
  readonly #sinceMs: number;

  constructor(simulation: Simulation, loss: Loss) {
    this.#simulation = simulation;
    this.#loss = loss;
    this.#sinceMs = this.#nowMs;
    this.#incarnations = new Set([loss.incarnation]);
  }

  /** Called before each event. The first member that shows an incarnation has recovered it, even if it died before it could log that. */
  observe(member: Member): void {
    const { incarnation } = member;
    if (incarnation === undefined || this.#incarnations.has(incarnation)) return;
    this.#incarnations.add(incarnation);
    this.#onRecovered(member);
  }

  /** No recovery is forced, and survivors are connected to each other whenever one may recover, so they know each other's logs. */
  #onRecovered(member: Member): void {
    const { incarnation, survivors } = this.#loss;
    const end = member.logEnds.get(incarnation);
    if (end === undefined) throw new RunViolation("recovery-keeps-log", `${member.name} formed an empty group`);
    const running = survivors.filter((one) => one !== member && one.isUp);
    const newer = running.find((one) => one.incarnation === incarnation && isNewer(one.group.logEnd, end));
    if (newer !== undefined)
      throw new RunViolation("newest-recovers", `${member.name} recovered at ${end.index}/${end.term}, but ${newer}`);
    const first = this.recoveries.find((one) => running.includes(one.member) && this.#nowMs - one.atMs > NEWS_MS);
    if (first !== undefined)
      throw new RunViolation("one-recovers", `${member.name} recovered the group long after ${first.member.name}`);
    const isAutomatic = !this.#callers.includes(member);
    if (isAutomatic) this.#checkAutomatic(member);
    this.recoveries.push({ member, atMs: this.#nowMs, end, isAutomatic });
  }

  #checkAutomatic({ name }: Member): void {
    const { autoRecoverAfterMs } = this.#loss;
    if (autoRecoverAfterMs === undefined || this.recoveries.some(({ isAutomatic }) => isAutomatic))
      throw new RunViolation("one-recovers", `${name} recovered the group, but no call explains that`);
    const [silent] = this.unresponsive;
    if (silent !== undefined)
      throw new RunViolation("recovery-needs-proof", `${name} recovered while ${silent.name} only timed out`);
    const waitedMs = this.#nowMs - this.#sinceMs;
    if (waitedMs < autoRecoverAfterMs)
      throw new RunViolation("recovery-needs-proof", `${name} recovered after only ${waitedMs} ms`);
  }

  /** Notes a call of `recover`. @returns a function to call if it is rejected, after which it must have no effect */
  onCall(member: Member): () => void {
    this.#callers.push(member);
    return () => void this.#callers.splice(this.#callers.indexOf(member), 1);
  }

  /** Follows a voter that restarts with its disk. If it can reach a recovered group that has its whole log, it must join that group. */
  async followReturn(member: Member): Promise<void> {
    const { incarnation } = this.#loss;
    const [recovery, second] = this.recoveries;
    if (recovery === undefined || second !== undefined || !recovery.member.isOnline) return;
    if (isNewer(member.logEnds.get(incarnation) as LogEnd, recovery.end)) return;
    const startMs = this.#nowMs;
    let isReported = false;
    while (!member.isOnline || member.incarnation === incarnation) {
      const isOld = member.incarnation === incarnation;
      if (isOld && member.group.isLeader) throw new RunViolation("returns-rejoin", `${member}, and leads`);
      // Other old voters, with newer logs, have elected a leader.
      if (isOld && member.group.leader !== undefined) return;
      if (isOld && (await member.isReady())) throw new RunViolation("returns-rejoin", `${member}, and is ready`);
      isReported ||= member.reports("outranked");
      if (this.#nowMs - startMs > JOIN_MS) throw new RunViolation("returns-rejoin", `${member} after ${JOIN_MS} ms`);
      await this.#simulation.sleep(250);
    }
    if (!isReported) throw new RunViolation("returns-rejoin", `${member}, but never reported \`outranked\``);
  }

  /** Reads the status, because a problem that is still open from an earlier recovery is not logged again. */
  checkReport(): void {
    const member = this.recoveries.find(({ isAutomatic }) => isAutomatic)?.member;
    if (member?.reports("auto-recovered") === false)
      throw new RunViolation("recovery-needs-proof", `${member}, and does not report \`auto-recovered\``);
  }

  /** Checks a split brain that lasts. Only a second recovery, or a command that the recovered log lacks, explains one. */
  checkRivals(members: readonly Member[]): void {
    const { incarnation, isQuiet } = this.#loss;
    const states = members.join("; ");
    const old = members.filter((member) => member.incarnation === incarnation);
    const hasLeader = old.some(({ group }) => group.isLeader);
    const mayHaveMore = ({ group }: Member): boolean =>
      !isQuiet && (hasLeader || this.recoveries.every(({ end }) => isNewer(group.logEnd, end)));
    const stray = old.find((member) => !mayHaveMore(member));
    if (stray !== undefined)
      throw new RunViolation("returns-rejoin", `${stray.name} has no command of its own, but stays apart: ${states}`);
  }

  get #nowMs(): number {
    return this.#simulation.world.nowUs / 1_000;
  }
}
