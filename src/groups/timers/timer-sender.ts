import { type Env, type Logger, MosaikError, Scope, Throttle, whenAborted } from "../../env/index.ts";
import { isReasonLost } from "../calls/proposer-errors.ts";
import type { MachineOutbox } from "../machine/outbox.ts";
import { firingCommand, STALE_TIMER } from "../machine/timer-firing.ts";
import type { MachineTimers, PendingTimer } from "../machine/timers.ts";
import type { GroupMember } from "../member/group-member.ts";
import { TimerDelays } from "./timer-delays.ts";
import { type TimerCommand, TimerPicker } from "./timer-picker.ts";
import { TimerRoom } from "./timer-room.ts";

const NEVER = Number.POSITIVE_INFINITY;
const RETRY_MS = 500;
const WARN_EVERY_MS = 1_000;
/** The longest wait, because the group's clock can jump. */
const CHECK_EVERY_MS = 60_000;
/** Sending the same command again would not help. */
const BUGS = ["command-failed", "schema-rejected", "not-encodable", "too-large", "bad-option"] as const;
const CHANGED_BY_REPLAY =
  "this build has set different timers for old commands (`history-changed`): roll back, or call `compact({ force: true })` to fire them, which makes the changed state permanent";
const CAUSES = {
  threw: "its command has thrown for other timers (`timer-failed`): deploy a fix",
  waits: (queue: string) =>
    `its command emits to queue \`${queue}\`, whose undelivered messages take half of \`maxOutboxBytes\`: check that queue's workers, or raise the limit`,
  busy: "timers come due faster than the group can run them: spread them out, or make their commands faster",
} as const;

interface TimerSenderOptions {
  readonly env: Env;
  readonly logger: Logger;
  readonly member: GroupMember;
  readonly name: string;
  /** @throws what `onTimer` throws, or `bad-option` if that returns no command */
  readonly commandOf: (timer: PendingTimer) => TimerCommand;
  readonly lineOf: (command: string) => string;
  readonly execute: (command: object) => Promise<unknown>;
}

/** Sends the commands of due timers in rounds. The replicas check each firing, so sending one twice is harmless. */
export class TimerSender {
  readonly #options: TimerSenderOptions;
  readonly #picker: TimerPicker;
  readonly #delays: TimerDelays;
  readonly #scope: Scope;
  readonly #warnings: Throttle;

  constructor(options: TimerSenderOptions) {
    const { env, member, name } = options;
    this.#options = options;
    this.#picker = new TimerPicker({ ...options, clock: env.clock });
    this.#delays = new TimerDelays(name, member.problems);
    this.#warnings = new Throttle(env.clock, WARN_EVERY_MS);
    this.#scope = new Scope(env, (cause) => member.shutdown.stop(cause));
  }

  start(): void {
    this.#scope.spawn(async (signal) => {
      while (!signal.aborted) {
        const dueInMs = this.#dueInMs();
        this.#checkDelays();
        await (dueInMs > 0 ? this.#wait(dueInMs) : this.#sendRound());
      }
    });
    void this.#options.member.shutdown.closed.then(() => this.#scope.close());
  }

  /** This member's timers, if it is the one to fire them. */
  get #led(): MachineTimers | undefined {
    const { isLeader, isOnline, timers } = this.#options.member;
    return isLeader && isOnline ? timers : undefined;
  }

  /** Only while `#led` is defined. */
  #newRoom(): TimerRoom {
    return new TimerRoom(this.#options.member.raftNode?.replica.machine.outbox as MachineOutbox);
  }

  /**
   * The time that the next command would get. The group's clock catches up with the wall clocks only when a command
   * needs it.
   */
  get #nowMs(): number {
    const { timeMs, raftNode } = this.#options.member;
    return Math.max(timeMs, raftNode?.time.wallMs ?? 0);
  }

  /** The time until the next round. Also brings the picker up to date with the state. */
  #dueInMs(): number {
    const { isClosed, timers } = this.#options.member;
    const led = this.#led;
    if (timers !== undefined && !isClosed) this.#picker.follow(timers, led !== undefined);
    return led === undefined ? NEVER : this.#picker.dueInMs(led, this.#nowMs, this.#newRoom());
  }

  #checkDelays(): void {
    const { env, member } = this.#options;
    // A rebuild has not made the timers any less late.
    if (member.isLeader && member.timers === undefined) return;
    const led = this.#led;
    const oldest = led && this.#picker.oldestDue(led, this.#nowMs);
    if ((led?.earliest?.atMs ?? NEVER) > this.#nowMs) this.#picker.onIdle(led);
    const queue = oldest?.line === undefined ? undefined : this.#newRoom().blockerOf(oldest.line);
    const overdue = oldest && {
      timer: oldest.timer,
      lateMs: this.#nowMs - oldest.timer.atMs,
      cause: oldest.isPostponed ? CAUSES.threw : queue === undefined ? CAUSES.busy : CAUSES.waits(queue),
    };
    this.#delays.check(overdue, env.clock.monotonicMs());
  }

  /**
   * May end early. It only listens to the member's conditions, because waiting for one would keep an idle group from
   * resting.
   */
  #wait(dueInMs: number): Promise<void> {
    const { member } = this.#options;
    const [wasLeader, atMs] = [member.isLeader, this.#led?.earliest?.atMs ?? NEVER];
    const hasWaiting = this.#picker.hasWaiting || Boolean(this.#led?.lines.length);
    const wakesInMs = Math.min(dueInMs, wasLeader && hasWaiting ? RETRY_MS : NEVER);
    return new Promise((resolve) => {
      const end = (): void => {
        timer?.cancel();
        for (const stop of stops) stop();
        resolve();
      };
      const timer = wakesInMs === NEVER ? undefined : this.#scope.after(Math.min(wakesInMs, CHECK_EVERY_MS), end);
      const onChange = (): void => {
        const isSooner = this.#dueInMs() <= 0 || (this.#led?.earliest?.atMs ?? NEVER) < atMs;
        if (isSooner || member.isLeader !== wasLeader) end();
      };
      const stops = [member.conditions.listen(onChange), whenAborted(this.#scope.signal, end)];
    });
  }

  async #sendRound(): Promise<void> {
    const { clock } = this.#options.env;
    const startMs = clock.monotonicMs();
    const round = this.#picker.pick(this.#led as MachineTimers, this.#nowMs, this.#newRoom());
    // It always yields, because a sole voter in memory commits without any I/O.
    if (round.length === 0) return this.#scope.sleep(0);
    const results = await Promise.allSettled(round.map((command) => this.#send(command, startMs)));
    const rejected = results.find((result) => result.status === "rejected");
    if (rejected === undefined) this.#delays.onAccepted();
    else if (this.#led !== undefined) this.#delays.onRejected(rejected.reason, startMs, clock.monotonicMs());
    await this.#scope.sleep(rejected === undefined ? 0 : RETRY_MS);
  }

  /** @throws if the group cannot take the command now */
  async #send(command: TimerCommand, startMs: number): Promise<void> {
    const { env, member, execute } = this.#options;
    const { timer, value } = command;
    // A rollback can undo a changed state, but not what a timer's command has emitted.
    if (timer.position <= (member.raftNode?.history.replayCheck?.changedTimersPosition ?? 0))
      throw new Error(CHANGED_BY_REPLAY);
    try {
      await execute(firingCommand(timer, value));
    } catch (cause) {
      if (MosaikError.is(cause, ...BUGS))
        return this.#picker.onThrow(command, cause, env.clock.monotonicMs() - startMs);
      if (MosaikError.is(cause, "command-unsupported") && member.compatibility.own.commands.includes(command.name))
        return this.#picker.onUnsupported(command);
      if (!MosaikError.is(cause, "command-rejected")) throw cause;
      // If the command threw, its timer is still set, and the leader sends it again.
      if (isReasonLost(cause)) return;
      if (cause.details.reason !== STALE_TIMER) this.#warnOfRejection(timer, cause.details.reason);
    }
    this.#picker.onSuccess(command);
  }

  #warnOfRejection({ id }: PendingTimer, reason: string): void {
    const { logger, name } = this.#options;
    const text = "the command of a timer was rejected, and the timer does not fire again";
    const passed = this.#warnings.pass(text);
    if (passed !== undefined) logger.warn({ group: name, timer: id, reason, ...passed }, text);
  }
}
