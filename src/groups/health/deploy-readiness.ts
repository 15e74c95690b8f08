import type { Bond, BondFrame } from "../bonds/index.ts";
import type { MemberContext } from "../context/index.ts";
import { RELEASED_FORMAT } from "../entries/index.ts";
import type { RaftNode } from "../node/index.ts";
import { votersTarget } from "../voters/index.ts";

/** A 0.1.0 leader replaces a dead voter within this time, once it counts as dead. */
const REPLACE_MS = 15_000;

type Context = Pick<MemberContext, "env" | "maxVoters" | "timing" | "isObserver" | "roles" | "bonds">;

/**
 * Tells when a deploy may go on to the next member: this one is online, and no vote is vacant for it. A member that has just started has no vote yet. If the
 * next one were stopped then, the group would lose a voter with each step.
 *
 * Once reached, it stays so. When a voter dies, a load balancer must not remove its survivors.
 */
export class DeployReadiness {
  readonly #c: Context;
  #isReached = false;
  #onlineSinceUs: number | undefined;
  #offlineSinceUs: number | undefined;
  /** The last word of each leader. That of a former leader may arrive after that of the present one. */
  #told = new WeakMap<Bond, { readonly term: number; readonly isVacant: boolean }>();

  constructor(context: Context) {
    this.#c = context;
  }

  get isReached(): boolean {
    return this.#isReached;
  }

  /** How long this member has been offline. 0 while it is online. */
  get offlineMs(): number {
    return this.#offlineSinceUs === undefined ? 0 : (this.#nowUs() - this.#offlineSinceUs) / 1_000;
  }

  onVacancy(leader: Bond, { term, isVacant }: BondFrame & { type: "vacancy" }): void {
    this.#told.set(leader, { term, isVacant });
  }

  /** Called at every change, and once a second. */
  update(raftNode: RaftNode | undefined, isOnline: boolean): void {
    this.#offlineSinceUs = isOnline ? undefined : (this.#offlineSinceUs ?? this.#nowUs());
    if (this.#isReached || raftNode === undefined || !isOnline) return;
    this.#onlineSinceUs ??= this.#nowUs();
    this.#isReached = this.#c.isObserver || raftNode.isLeader || !this.#isVacant(raftNode);
  }

  /** The store was set aside, so this is a new member. */
  forget(): void {
    this.#isReached = false;
    this.#onlineSinceUs = undefined;
    this.#told = new WeakMap();
  }

  #isVacant(raftNode: RaftNode): boolean {
    if (this.#c.roles.ownStanding("vote").type === "refused") return false;
    const leader = this.#c.bonds.all.find(({ peer }) => peer === raftNode.leader);
    if (leader?.machine === undefined) return true;
    if (leader.machine.format > RELEASED_FORMAT) {
      const told = this.#told.get(leader);
      return told?.term !== raftNode.term || told.isVacant;
    }
    return this.#seemsVacant(raftNode);
  }

  /** A 0.1.0 leader reports nothing, so this member relies on its own connections, for as long as such a leader may need. */
  #seemsVacant({ voters, incarnation, role }: RaftNode): boolean {
    if (role === "voter") return false;
    const waitedMs = (this.#nowUs() - (this.#onlineSinceUs ?? 0)) / 1_000;
    if (waitedMs > this.#c.timing.removeDeadAfterMs + REPLACE_MS) return false;
    const bonds = this.#c.bonds.all;
    const isMissing = (voter: string): boolean => !bonds.some(({ member }) => member === voter);
    const spares = bonds.filter(({ status }) => {
      return status.role === "reader" && status.isEligible && status.incarnation === incarnation;
    });
    return voters.some(isMissing) || voters.length < votersTarget(voters.length + spares.length + 1, this.#c.maxVoters);
  }

  #nowUs(): number {
    return this.#c.env.clock.monotonicUs();
  }
}
