import type { MemberContext } from "../context/member-context.ts";
import type { DiagnosedNode } from "./diagnosed-member.ts";

/** A group of three passes through two members while it forms, and in a rolling deploy. That takes less than this. */
const SETTLED_US = 120_000_000;

type Context = Pick<MemberContext, "env" | "logger" | "connections" | "roles" | "expect" | "maxVoters" | "isObserver">;

/**
 * Warns about a group that has only two members that may vote, because a single failure can stop it.
 *
 * This is not a `Problem`: health checks expect a working group to have none.
 */
export class TwoVoterWarning {
  readonly #context: Context & { readonly group: string };
  #sinceUs: number | undefined;
  #isLogged = false;
  #isSettled = false;
  #isDue = false;

  constructor(context: Context & { readonly group: string }) {
    this.#context = context;
  }

  /** True if `mosaik status` should show the warning. */
  get isDue(): boolean {
    return this.#isDue;
  }

  /** The warning is not due yet, but will be unless a third member joins. */
  get isPending(): boolean {
    return this.#sinceUs !== undefined && !this.#isSettled;
  }

  /** Called once a second while `isPending`. */
  refresh(raftNode: DiagnosedNode | undefined): void {
    const { env, logger, group, expect } = this.#context;
    const nowUs = env.clock.monotonicUs();
    this.#sinceUs =
      raftNode !== undefined && this.#hasTwoEligibleMembers(raftNode) ? (this.#sinceUs ?? nowUs) : undefined;
    const isSettled = this.#sinceUs !== undefined && nowUs - this.#sinceUs >= SETTLED_US;
    this.#isSettled = isSettled;
    this.#isDue = isSettled || (this.#sinceUs !== undefined && expect === 2);
    if (!isSettled || this.#isLogged || raftNode?.isLeader !== true) return;
    this.#isLogged = true;
    logger.warn({ group }, pairText(group, raftNode.voters.length));
  }

  /** The leader keeps the number of voters odd if it can, so the second member may be a learner. */
  #hasTwoEligibleMembers({ voters, incarnation }: DiagnosedNode): boolean {
    const { connections, roles, maxVoters, isObserver } = this.#context;
    if (isObserver || voters.length > 2 || (voters.length === 1 && maxVoters < 3)) return false;
    const others = connections.all.filter(
      (connection) =>
        connection.status.canVote && connection.status.incarnation === incarnation && roles.mayVote(connection),
    );
    return others.length === 1;
  }
}

/** The warning for a group of two members, of which one or both vote. */
export function pairText(group: string, voters: number): string {
  const risk =
    voters === 2
      ? "only two voters, so writes stop if either one fails"
      : "two members but only one voter, so writes stop if the leader fails";
  return `group \`${group}\` has ${risk}: add a third member, which for collections can be \`mosaik vote\``;
}
