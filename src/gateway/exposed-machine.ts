import { type Caller, quoted, type RemoteHost, WindowShare } from "../collections/remote/index.ts";
import { LIMITS, MosaikError } from "../env/index.ts";
import {
  type AnyMachine,
  type CallOutcomes,
  type Consistency,
  checkConsistency,
  type Group,
  type GroupInternals,
  groupInternalsOf,
  internalCallsOf,
  type Positioned,
  tagOf,
} from "../groups/index.ts";

/**
 * Commands overlap only while this share of the member's window is free for its own calls. It is larger than a command,
 * so none joins a wave behind one that was rejected as `overloaded`.
 */
const FREE_SHARE = 1 / 4;
/** One long answer slows its command down for only a few thousand calls. */
const ANSWER_DECAY = 255 / 256;

/** A call of `execute`. */
export interface CommandStep {
  readonly type: "command";
  readonly index: number;
  readonly machine: ExposedMachine;
  readonly command: unknown;
  readonly idempotencyKey: string | undefined;
  readonly bytes: number;
}

/** The group of a custom state machine, as all requests of a gateway share it. */
export class ExposedMachine {
  readonly group: Group<AnyMachine>;
  readonly #host: RemoteHost;
  /** They count nothing, because the gateway counts its calls when it replies. */
  readonly #calls: GroupInternals["calls"];
  readonly #member: GroupInternals["member"] | undefined;
  readonly #window = new WindowShare();
  /** By the name of a command, the length of its longest recent answer. */
  readonly #answerBytes = new Map<string, number>();
  /** By request, a position that includes every command that was acknowledged before the request arrived. */
  readonly #confirmed = new WeakMap<Caller, number>();

  constructor(host: RemoteHost, group: Group<AnyMachine>) {
    this.group = group;
    this.#host = host;
    this.#calls = internalCallsOf(group);
    this.#member = groupInternalsOf(group)?.member;
  }

  get outcomes(): CallOutcomes | undefined {
    return this.#member?.stats.outcomes;
  }

  /** The application has put a wrapper around the group, which may delay a command. */
  get isWrapped(): boolean {
    return this.#calls === this.group;
  }

  /** The commands in the member's queue, which it applies in order. */
  get queuedCount(): number {
    return this.#member?.proposer.pending ?? 0;
  }

  /** @throws `group-offline`, `machine-failed` */
  assertOnline(): void {
    const failure = this.#member?.failure;
    if (MosaikError.is(failure, "machine-failed")) throw failure;
    const { name, state } = this.group;
    if (state !== "online")
      throw this.#host.offline(`this gateway's member of ${quoted(name)} is not online: use another gateway`);
  }

  /** True if a request may add this command to those that it has in flight, and still leave room for other callers. */
  hasSpareRoomFor({ bytes }: CommandStep): boolean {
    const proposer = this.#member?.proposer;
    if (proposer === undefined || proposer.isBacklogged || !this.#window.isHalfFreeAfter(bytes)) return false;
    const hasFreeEntries = proposer.pending < (1 - FREE_SHARE) * LIMITS.windowEntriesMax;
    return hasFreeEntries && proposer.hasRoomFor([], FREE_SHARE * LIMITS.windowBytesMax);
  }

  /** A command that has not run yet may fill a whole reply. */
  expectedAnswerBytes({ command }: CommandStep): number {
    return this.#answerBytes.get(this.#nameOf(command)) ?? LIMITS.remoteReplyBytesMax;
  }

  recordAnswerBytes({ command }: CommandStep, bytes: number): void {
    const name = this.#nameOf(command);
    this.#answerBytes.set(name, Math.max(bytes, Math.floor(ANSWER_DECAY * (this.#answerBytes.get(name) ?? 0))));
  }

  execute(
    { command, idempotencyKey, bytes }: CommandStep,
    caller: Caller,
    signal: AbortSignal | undefined,
  ): Promise<Positioned<unknown>> {
    return this.#window.use({ bytes }, () => {
      const { timeoutMs } = this.#host.deadlineOf(caller);
      const options = idempotencyKey === undefined ? { timeoutMs } : { timeoutMs, idempotencyKey, signal };
      return this.#calls.execute(command as never, options);
    });
  }

  /** Only the first strong query of a request asks the leader. The request's own commands have applied here already. */
  async query(query: unknown, consistency: Consistency, caller: Caller): Promise<Positioned<unknown>> {
    checkConsistency(consistency);
    const { timeoutMs } = this.#host.deadlineOf(caller);
    const ask = (level: Consistency) => this.#calls.query(query as never, { consistency: level, timeoutMs });
    if (consistency !== "strong") return ask(consistency);
    const atLeast = this.#confirmed.get(caller);
    if (atLeast !== undefined) return ask({ atLeast });
    try {
      const found = await ask("strong");
      this.#confirmed.set(caller, found.position);
      return found;
    } catch (error) {
      // A query runs only after the leader has answered.
      if (MosaikError.is(error, "query-rejected", "query-failed")) this.#confirmed.set(caller, this.group.position);
      throw error;
    }
  }

  /** Clients choose the tags, so all that the group does not know count as one. */
  #nameOf(command: unknown): string {
    const tag = tagOf(command) ?? "";
    return this.#member?.compatibility.agreedNames.has(tag) === true ? tag : "";
  }
}
