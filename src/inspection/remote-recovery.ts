import { type Env, whenAborted } from "../env/index.ts";
import type { Secret, UniqueId } from "../identity/index.ts";
import { DecodeError } from "../wire/index.ts";
import { finalFailureOf, membersIn, ReadError } from "./collection-reader.ts";
import { REFUSAL, type RecoveryRequest } from "./frames.ts";
import { VisitError } from "./inspection-client.ts";
import { nodeNames } from "./node-names.ts";
import { boolean, list, number, object, optional, peerId, text, texts } from "./schema-builders.ts";
import type { Surveyor } from "./survey.ts";

const plan = object({
  group: text,
  position: number,
  voters: list(
    object({
      id: peerId,
      name: text,
      label: optional(text),
      address: optional(text),
      isThisNode: boolean,
      isConnected: boolean,
      heardMs: optional(number),
      last: optional(object({ index: number, term: number })),
    }),
  ),
  votersNeeded: number,
  refusal: optional(object({ reason: text, message: text, peers: texts })),
});

const readAnswer = object({
  plan: optional(plan),
  /** After a recovery: the commands that it kept. */
  position: optional(number),
  error: optional(object({ code: text, message: text, outcome: text })),
});

/** The member that should recover the group, or the one that objects. */
export interface ChosenMember {
  readonly id: string;
  readonly name: string;
  readonly plan: ReturnType<typeof plan>;
}

/**
 * One member with such an objection stops the recovery on all, because the others may only be partitioned from the
 * group.
 */
const VETOES: ReadonlySet<unknown> = new Set(["leader", "majority", "recovered", "under-way"]);
/** This stops the recovery on all members too, because it would move the group into the memory of one process. */
const ON_DISK =
  "the group keeps its data on disk: run this command with `--data-dir`, on the host of a member that has one";
const PLAN_MS = 5_000;

/** Recovers an in-memory group over inspection links. */
export class RemoteRecovery {
  readonly #env: Env;
  readonly #surveyor: Surveyor;
  readonly #group: UniqueId;
  readonly #secret: Secret | undefined;

  constructor(env: Env, surveyor: Surveyor, group: UniqueId, secret: Secret | undefined) {
    this.#env = env;
    this.#surveyor = surveyor;
    this.#group = group;
    this.#secret = secret;
  }

  /**
   * Asks every member for its plan. Of those that could recover, it chooses a voter, and then the lowest id, so that
   * two operators choose the same one.
   *
   * @throws ReadError; the reason of `signal`
   */
  async choose(signal: AbortSignal): Promise<ChosenMember> {
    const survey = await this.#surveyor.poll();
    signal.throwIfAborted();
    const nameOf = nodeNames(survey);
    const members = membersIn(survey, this.#group).toSorted((a, b) => (a.id < b.id ? -1 : 1));
    const answers = await Promise.all(members.map(({ id }) => this.#planOf(id, signal)));
    const planned: ChosenMember[] = [];
    const reasons: string[] = [];
    let isOnline = false;
    for (const [at, { id, groups }] of members.entries()) {
      const answer = answers[at] as ChosenMember["plan"] | string;
      isOnline ||= groups.some((group) => group.id === this.#group && group.state === "online");
      if (typeof answer === "string") reasons.push(`${nameOf(id)} ${answer}`);
      else planned.push({ id, name: nameOf(id), plan: answer });
    }
    const veto = planned.find(({ plan }) => VETOES.has(plan.refusal?.reason));
    if (veto !== undefined) return veto;
    if (isOnline) throw new ReadError("not-read", "the group has a leader");
    const able = planned.filter(({ plan }) => plan.refusal === undefined);
    const chosen = able.find(({ plan }) => plan.voters.some(({ isThisNode }) => isThisNode)) ?? able[0];
    if (chosen !== undefined) return chosen;
    if (planned[0] === undefined || reasons.length > 0) throw new ReadError("not-read", reasons.join("; "));
    return planned.find(({ plan }) => plan.refusal?.reason === "newer-log") ?? planned[0];
  }

  /**
   * Recovers the group on this member.
   *
   * @returns the position that was kept, or the error. A lost answer has the outcome `unknown`
   */
  async run(
    member: ChosenMember,
    { isForced, timeoutMs }: { readonly isForced: boolean; readonly timeoutMs: number },
    signal: AbortSignal,
  ): Promise<Omit<ReturnType<typeof readAnswer>, "plan">> {
    try {
      return await this.#ask(member.id, isForced ? "force" : "run", timeoutMs, signal);
    } catch (cause) {
      if (!(cause instanceof VisitError)) throw cause;
      const outcome = cause.code === undefined ? "unknown" : "not-applied";
      return { error: { code: cause.failure, message: `${member.name} ${cause.message}`, outcome } };
    }
  }

  /**
   * @returns the plan, or why this member has none
   * @throws ReadError
   */
  async #planOf(id: string, signal: AbortSignal): Promise<ChosenMember["plan"] | string> {
    try {
      const { plan, error } = await this.#ask(id, "plan", PLAN_MS, signal);
      return plan ?? `cannot recover it: ${error?.message}`;
    } catch (cause) {
      if (!(cause instanceof VisitError)) throw cause;
      const final = finalFailureOf(cause);
      if (final !== undefined) throw new ReadError(final, cause.message);
      if (cause.code === REFUSAL.onDisk) throw new ReadError("not-read", ON_DISK);
      return cause.message;
    }
  }

  /** @throws VisitError; the reason of `signal` */
  async #ask(id: string, step: RecoveryRequest["step"], timeoutMs: number, signal: AbortSignal) {
    signal.throwIfAborted();
    const visit = this.#surveyor.visitOf(id);
    if (visit === undefined) throw new VisitError("silent", "does not answer any more");
    let isLate = false;
    const endListening = whenAborted(signal, () => visit.destroy());
    const timer = this.#env.after(timeoutMs, () => {
      isLate = true;
      visit.destroy();
    });
    try {
      return readAnswer(await visit.recover({ group: this.#group, step }, this.#secret));
    } catch (cause) {
      signal.throwIfAborted();
      if (cause instanceof DecodeError) throw new VisitError("refused", `sent an invalid response: ${cause.message}`);
      throw isLate ? new VisitError("silent", "did not answer in time", cause) : cause;
    } finally {
      timer.cancel();
      endListening();
    }
  }
}
