import type { Env } from "../env/index.ts";
import type { TimerList } from "../groups/index.ts";
import type { Secret, UniqueId } from "../identity/index.ts";
import { AGAIN_MS, ANSWER_MS, askMember } from "./ask-member.ts";
import { finalFailureOf, membersIn, ReadError } from "./collection-reader.ts";
import { REFUSAL, type TimersRequest } from "./frames.ts";
import { VisitError } from "./inspection-client.ts";
import { nodeNames } from "./node-names.ts";
import type { ReceivedReport, Surveyor } from "./survey.ts";

type Request = Omit<TimersRequest, "group" | "proof">;

/** Why no member has listed the timers, if asking again would not help. */
export type NoTimerList = { readonly failure: "no-timers"; readonly message: string };

/** Reads timers from the first member of a group that can list them. */
export class TimerReader {
  readonly #env: Env;
  readonly #surveyor: Surveyor;
  readonly #group: UniqueId;
  readonly #secret: Secret | undefined;
  readonly #timeoutMs: number;

  /** @param timeoutMs - how long a read keeps trying members that are busy. Default: each is asked once */
  constructor(env: Env, surveyor: Surveyor, group: UniqueId, secret: Secret | undefined, timeoutMs = 0) {
    this.#env = env;
    this.#surveyor = surveyor;
    this.#group = group;
    this.#secret = secret;
    this.#timeoutMs = timeoutMs;
  }

  /** @throws ReadError; the reason of `signal` */
  async read(request: Request, signal: AbortSignal): Promise<TimerList | NoTimerList> {
    const endMs = this.#env.clock.monotonicMs() + this.#timeoutMs;
    const leftMs = (): number => endMs - this.#env.clock.monotonicMs();
    const failures = new Map<string, VisitError>();
    const isOnline = ({ groups }: ReceivedReport): boolean =>
      groups.some(({ id, state }) => id === this.#group && state === "online");
    // The first round waits for only one member. If that fails, the second one waits for all nodes.
    for (let round = 1; ; round++) {
      const survey = await this.#surveyor.poll({
        isEnough: (report) => round === 1 && isOnline(report),
        leftMs: this.#timeoutMs === 0 ? undefined : leftMs(),
      });
      signal.throwIfAborted();
      const members = membersIn(survey, this.#group).toSorted((a, b) => Number(isOnline(b)) - Number(isOnline(a)));
      for (const member of members) {
        if (round <= 2 && failures.has(member.id)) continue;
        const answerMs = round > 1 && member === members.at(-1) ? Math.max(ANSWER_MS, leftMs()) : ANSWER_MS;
        const answer = await this.#askMember(member.id, request, answerMs, signal);
        if (!(answer instanceof VisitError)) return answer;
        failures.set(member.id, answer);
      }
      if (round === 1) continue;
      const nameOf = nodeNames(survey);
      const message = Array.from(failures, ([id, error]) => `${nameOf(id)} ${reasonOf(error)}`).join("; ");
      const codes = Array.from(failures.values(), ({ code }) => code);
      const isFinal = codes.every((code) => code === REFUSAL.noTimers || code === REFUSAL.noAnswer);
      if (isFinal && codes.includes(REFUSAL.noTimers)) return { failure: "no-timers", message };
      if (isFinal || leftMs() <= AGAIN_MS) throw new ReadError("not-read", message);
      await new Promise<void>((resolve) => this.#env.after(AGAIN_MS, resolve));
    }
  }

  /** @returns an error if a different member may answer */
  async #askMember(id: string, request: Request, ms: number, signal: AbortSignal): Promise<TimerList | VisitError> {
    try {
      return await askMember(this.#env, this.#surveyor.visitOf(id), ms, signal, (visit) =>
        visit.listTimers({ ...request, group: this.#group }, this.#secret),
      );
    } catch (error) {
      if (!(error instanceof VisitError)) throw error;
      const final = finalFailureOf(error);
      if (final !== undefined) throw new ReadError(final, error.message);
      return error;
    }
  }
}

function reasonOf({ code, message }: VisitError): string {
  return code === REFUSAL.noTimers ? "runs no state machine with `onTimer` in it" : message;
}
