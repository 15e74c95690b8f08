import { MosaikError, Scope, Throttle, whenAborted } from "../../../env/index.ts";
import type { MemberOptions } from "../../driver/member-context.ts";
import { resultOf } from "../../driver/pending-call.ts";
import { addedNameOf } from "../../machine/added-commands.ts";
import { firingCommand, STALE_TIMER } from "../../machine/timer-firing.ts";
import type { MachineTimers, PendingTimer } from "../../machine/timers.ts";
import type { GroupMember } from "../../member/group-member.ts";
import { ClientCalls } from "../client-calls.ts";
import type { GroupInternals } from "../group-internals.ts";
import { FailedTimers } from "./failed-timers.ts";
import { DELAYED_AFTER_MS, UnsupportedTimers } from "./unsupported-timers.ts";

/** The timers that are in flight at once. Other commands get their turn between two rounds. */
const ROUND_MAX = 256;
/**
 * A command that throws can cost a rebuild, during which all commands wait. So the sender then rests for a multiple of
 * the time that it took.
 */
const REST = { factor: 4, msMin: 10, msMax: 10_000 } as const;
const NEVER = Number.POSITIVE_INFINITY;
const TIMEOUT_MS = 10_000;
const RETRY_MS = 500;
const WARN_EVERY_MS = 1_000;
/** The longest wait, because the group's clock can jump. */
const CHECK_EVERY_MS = 60_000;
/** Sending the same command again would not help. */
const BUGS = ["command-failed", "schema-rejected", "not-encodable", "too-large", "bad-option"] as const;
const CHANGED_BY_REPLAY =
  "this build has set different timers for old commands (`history-changed`): roll back, or call `compact({ force: true })` to fire them";

interface TimerSenderOptions extends GroupInternals {
  readonly name: string;
  readonly onTimer: (id: string) => unknown;
  /** The name under which members report that they support a command. Undefined if it has none. */
  readonly nameOf: (command: unknown) => string | undefined;
  readonly execute: (command: object) => Promise<unknown>;
}

/** Fires the timers of a state machine with `onTimer` whenever this member leads, until it closes. */
export function startTimerSender(member: GroupMember, options: MemberOptions): void {
  const { env, logger, name, runtime } = options;
  const onTimer = runtime.emits?.onTimer;
  if (onTimer === undefined) return;
  const awaited = { assertOpen: () => {}, mayStayUnhandled: () => false };
  const calls = new ClientCalls({ ...options, ...awaited, member, timeoutMs: TIMEOUT_MS });
  const execute = (command: object): Promise<unknown> => calls.submit([command], {}, resultOf);
  const nameOf = (command: unknown): string | undefined =>
    runtime.namesOnlyAdded === true ? addedNameOf(runtime, command) : runtime.commandName(command);
  new TimerSender({ env, logger, member, name, onTimer, nameOf, execute }).start();
}

/** Sends the commands of due timers in rounds. The replicas check each firing, so sending one twice is harmless. */
class TimerSender {
  readonly #failed: FailedTimers;
  readonly #unsupported: UnsupportedTimers;
  readonly #options: TimerSenderOptions;
  readonly #scope: Scope;
  readonly #warnings: Throttle;
  /**
   * The size of the next round. It starts at one and doubles, so that few commands are in flight when the first one
   * throws.
   */
  #count = 1;
  #delayedSinceMs: number | undefined;

  constructor(options: TimerSenderOptions) {
    const { env, member, name } = options;
    this.#options = options;
    this.#failed = new FailedTimers(name, member.problems);
    this.#unsupported = new UnsupportedTimers(name, member.problems);
    this.#warnings = new Throttle(env.clock, WARN_EVERY_MS);
    this.#scope = new Scope(env, (cause) => member.shutdown.stop(cause));
  }

  start(): void {
    this.#scope.spawn(async (signal) => {
      while (!signal.aborted) {
        this.#checkUnsupported();
        await (this.#dueInMs > 0 ? this.#untilDue() : this.#sendRound());
      }
    });
    void this.#options.member.shutdown.closed.then(() => this.#scope.close());
  }

  /** This member's timers, if it is the one to fire them. */
  get #led(): MachineTimers | undefined {
    const { isLeader, isOnline, timers } = this.#options.member;
    return isLeader && isOnline ? timers : undefined;
  }

  /**
   * The time that the next command would get. With `clock: "wall"`, the group's clock catches up only when a command
   * needs it.
   */
  get #nowMs(): number {
    const { timeMs, raftNode } = this.#options.member;
    return Math.max(timeMs, raftNode?.time.wallMs ?? 0);
  }

  get #nextMs(): number {
    const { isClosed, timers } = this.#options.member;
    if (!isClosed) this.#failed.follow(timers);
    return this.#led?.earliest?.atMs ?? NEVER;
  }

  get #dueInMs(): number {
    const atMs = this.#nextMs;
    return atMs === NEVER ? NEVER : atMs - this.#nowMs;
  }

  #checkUnsupported(): void {
    const { env, member } = this.#options;
    if (this.#unsupported.isEmpty || member.timers === undefined) return;
    const mustWait = (command: string): boolean =>
      this.#led !== undefined && member.compatibility.supportOf([command], true) !== "agreed";
    this.#unsupported.check(member.timers, env.clock.monotonicMs(), mustWait);
  }

  /**
   * May end early. It only listens to the member's conditions, because waiting for one would keep an idle group from
   * resting.
   */
  #untilDue(): Promise<void> {
    const { member } = this.#options;
    const [dueInMs, atMs] = [this.#dueInMs, this.#nextMs];
    const wakesInMs = Math.min(dueInMs, this.#unsupported.isEmpty ? NEVER : RETRY_MS);
    this.#count = 1;
    this.#endDelay();
    return new Promise((resolve) => {
      const end = (): void => {
        timer?.cancel();
        for (const stop of stops) stop();
        resolve();
      };
      const timer = wakesInMs === NEVER ? undefined : this.#scope.after(Math.min(wakesInMs, CHECK_EVERY_MS), end);
      const onChange = (): void => {
        if (this.#dueInMs <= 0 || this.#nextMs < atMs) end();
      };
      const stops = [member.conditions.listen(onChange), whenAborted(this.#scope.signal, end)];
    });
  }

  async #sendRound(): Promise<void> {
    const { clock } = this.#options.env;
    const startMs = clock.monotonicMs();
    const due = this.#led?.due(this.#nowMs, this.#count) ?? [];
    const results = await Promise.allSettled(due.map((timer) => this.#send(timer)));
    const refusal = results.find((result) => result.status === "rejected");
    const hasFailed = results.some((result) => result.status === "fulfilled" && !result.value);
    this.#count = refusal !== undefined || hasFailed ? 1 : Math.min(ROUND_MAX, 2 * this.#count);
    if (refusal === undefined) this.#endDelay();
    else this.#reportDelay(refusal.reason, startMs);
    const restMs = Math.min(REST.msMax, Math.max(REST.msMin, REST.factor * (clock.monotonicMs() - startMs)));
    // It always yields, because a sole voter in memory commits without any I/O.
    await this.#scope.sleep(hasFailed ? restMs : refusal === undefined ? 0 : RETRY_MS);
  }

  /**
   * @returns false if the timer has failed
   * @throws if the group cannot take the command now
   */
  async #send(timer: PendingTimer): Promise<boolean> {
    const { member, onTimer } = this.#options;
    // A rollback can undo a changed state, but not what a timer's command has emitted.
    if (timer.position <= (member.raftNode?.history.replayCheck?.changedTimersPosition ?? 0))
      throw new Error(CHANGED_BY_REPLAY);
    let hasCommand = false;
    try {
      const command = onTimer(timer.id);
      hasCommand = true;
      await this.#executeOrSetAside(timer, command);
    } catch (cause) {
      if (!hasCommand || MosaikError.is(cause, ...BUGS)) {
        this.#failed.add(timer, cause);
        return false;
      }
      if (!MosaikError.is(cause, "command-rejected")) throw cause;
      if (cause.details.reason !== STALE_TIMER) this.#warnOfRejection(timer, cause.details.reason);
    }
    return true;
  }

  async #executeOrSetAside(timer: PendingTimer, command: unknown): Promise<void> {
    const { env, nameOf, execute } = this.#options;
    const setAside = (name: string): void => this.#unsupported.add(name, timer, env.clock.monotonicMs());
    // The timers of one command keep their order.
    const name = this.#unsupported.isEmpty ? undefined : nameOf(command);
    if (name !== undefined && this.#unsupported.has(name)) return setAside(name);
    try {
      await execute(firingCommand(timer, command));
    } catch (cause) {
      const lacking = MosaikError.is(cause, "command-unsupported") ? nameOf(command) : undefined;
      if (lacking === undefined) throw cause;
      setAside(lacking);
    }
  }

  #warnOfRejection({ id }: PendingTimer, reason: string): void {
    const { logger, name } = this.#options;
    const text = "the command of a timer was rejected, and the timer does not fire again";
    const passed = this.#warnings.pass(text);
    if (passed !== undefined) logger.warn({ group: name, timer: id, reason, ...passed }, text);
  }

  #reportDelay(cause: unknown, startMs: number): void {
    const { env, member, name } = this.#options;
    this.#delayedSinceMs ??= startMs;
    if (this.#led === undefined || env.clock.monotonicMs() - this.#delayedSinceMs < DELAYED_AFTER_MS) return;
    const text = `group \`${name}\` cannot fire its timers: ${(cause as Error).message}`;
    member.problems.begin("timers-delayed", "", text, { isLoggedOnce: true });
  }

  #endDelay(): void {
    if (this.#delayedSinceMs !== undefined) this.#options.member.problems.end("timers-delayed", "");
    this.#delayedSinceMs = undefined;
  }
}
