import { SimulationError } from "../../../../../src/env/index.ts";
import type { UniqueId } from "../../../../../src/identity/index.ts";
import type { Simulation } from "../../../../../src/sim/simulation.ts";
import type { CollectionsRunContext } from "../../collections/client.ts";
import { newContext } from "../../collections/setup.ts";
import { comes } from "../../nodes/operators.ts";
import { GROUP, Journal, Member } from "./member.ts";
import type { QuorumLossPlan } from "./plan.ts";
import { Writes } from "./writes.ts";

const NAMES = ["ada", "bob", "cyd", "dan", "eve"];
const WITHIN_MS = 90_000;
export const TUNING = { snapshotEveryEntries: 60, promoteAfterMs: 300, removeDeadAfterMs: 6_000 };

/** The members of a quorum-loss run, and what an operator can do with them. */
export class Cluster {
  readonly simulation: Simulation;
  readonly context: CollectionsRunContext;
  readonly plan: QuorumLossPlan;
  readonly members: Member[] = [];
  readonly writes: Writes;

  constructor(simulation: Simulation, plan: QuorumLossPlan) {
    this.simulation = simulation;
    this.plan = plan;
    this.context = newContext(simulation, { thinkMsMax: 600 });
    this.writes = new Writes(this.context);
  }

  async start(): Promise<void> {
    const { isDurable, autoRecover, voters, learners } = this.plan;
    // This node never joins. It answers as a bootstrap address while the others are down.
    await this.simulation.addNode("beacon");
    for (const name of NAMES.slice(0, voters + learners)) {
      const node = await this.simulation.addNode(name, {}, { isDurable });
      const member = new Member(node);
      this.members.push(member);
      node.onStart = () => this.writes.start(member);
      node.join(GROUP, { machine: Journal, expect: voters, maxVoters: voters, autoRecover, tuning: TUNING });
      node.onStart();
    }
  }

  /** True if all members are online in one incarnation, which has all its voters. */
  get isWhole(): boolean {
    const { voters } = this.plan;
    const isWhole = ({ isOnline, incarnation, group }: Member): boolean =>
      isOnline &&
      incarnation === this.members[0]?.incarnation &&
      group.voters === voters &&
      group.votersConnected === voters;
    return this.members.every((member) => member.isUp && isWhole(member));
  }

  /** Starts an empty node at the member's address, as the same peer or a different one. */
  async replace(member: Member, keepKey: boolean): Promise<void> {
    member.node.crash();
    member.logEnds.clear();
    await member.node.restart({ keepDisk: false, keepKey });
  }

  /** Resolves a split brain as `docs/operating/problems.md` advises: stops all other members, and restarts them without their copies. */
  async keepOnly(incarnation: string): Promise<void> {
    const others = this.members.filter((member) => member.incarnation !== incarnation);
    const copies = others.map((member) => [member, member.incarnation as UniqueId | undefined] as const);
    for (const { node } of others) node.crash();
    for (const [member, copy] of copies) {
      member.logEnds.clear();
      await member.node.restart({ discard: new Map(copy === undefined ? [] : [[GROUP, copy]]) });
      this.simulation.faults.count("discard");
    }
  }

  /**
   * Disconnects some members from others.
   *
   * @param others - default: all other nodes
   * @returns a function that heals the partition
   */
  partition(some: readonly Member[], others?: readonly Member[]): () => void {
    const { networkFaults, trace } = this.simulation;
    const isAt = (members: readonly Member[], address: string): boolean =>
      members.some(({ node }) => node.address === address);
    const crosses = (from: string, to: string): boolean =>
      isAt(some, from) && !isAt(some, to) && (others === undefined || isAt(others, to));
    const concerns = (from: string, to: string): boolean => crosses(from, to) || crosses(to, from);
    const fault = { kind: "cut", concerns, isBlocking: true } as const;
    const names = some.map(({ name }) => name);
    trace.add("sim", `disconnects [${names}]`);
    networkFaults.begin(fault);
    return () => {
      trace.add("sim", `reconnects [${names}]`);
      networkFaults.end(fault);
    };
  }

  /** Checks each online member's journal against every log that its node has held. */
  async checkJournals(): Promise<void> {
    for (const member of this.members.filter(({ isOnline }) => isOnline)) {
      const check = this.writes.checkpoint(member, member.logEnds);
      check(await member.read("strong"));
    }
  }

  async expect(what: string, condition: () => boolean, everyMs = 100): Promise<void> {
    if (await comes(this.context, WITHIN_MS, condition, everyMs)) return;
    throw new SimulationError("stalled", `${what}: not within ${WITHIN_MS} ms; ${this.members.join("; ")}`);
  }
}
