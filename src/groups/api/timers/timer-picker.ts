import type { Clock } from "../../../env/index.ts";
import type { MachineTimers, PendingTimer } from "../../machine/timers.ts";
import type { GroupMember } from "../../member/group-member.ts";
import { CommandLimits, ROUND_MAX } from "./command-limits.ts";
import type { CostOf } from "./delivery-pace.ts";
import { FailedTimers } from "./failed-timers.ts";
import { commandLostInRollback, HeldTimers } from "./held-timers.ts";
import { PostponedTimers } from "./postponed-timers.ts";
import { UnsupportedTimers } from "./unsupported-timers.ts";

/** What `onTimer` returned for a timer. */
export interface TimerCommand {
  readonly timer: PendingTimer;
  readonly value: unknown;
  /** Empty for a class's command that has no name. */
  readonly name: string;
}

interface TimerPickerOptions {
  readonly name: string;
  readonly clock: Clock;
  readonly member: Pick<GroupMember, "compatibility" | "problems" | "raftNode">;
  readonly commandOf: (timer: PendingTimer) => TimerCommand;
}

/**
 * Picks the timers of each round. They fire in the order of their times, except that it passes over those that are
 * held, have failed, are unsupported or are postponed, so that they delay no others.
 */
export class TimerPicker {
  readonly #options: TimerPickerOptions;
  readonly #limits = new CommandLimits();
  readonly #postponed = new PostponedTimers();
  readonly #failed: FailedTimers;
  readonly #held: HeldTimers;
  readonly #unsupported: UnsupportedTimers;
  /** The last round took all other due timers, so the postponed ones get the next. */
  #hasCaughtUp = false;

  constructor(options: TimerPickerOptions) {
    const { name, member } = options;
    this.#options = options;
    this.#failed = new FailedTimers(name, member.problems);
    this.#held = new HeldTimers(name, member.problems);
    this.#unsupported = new UnsupportedTimers(name, member.problems);
  }

  /** Some timers wait for something other than a change of the state. */
  get hasWaiting(): boolean {
    return !this.#unsupported.isEmpty || !this.#postponed.isEmpty;
  }

  get #lostCommand(): string | undefined {
    const { compatibility, raftNode } = this.#options.member;
    const [{ own, lists }, agreed] = [compatibility, raftNode?.replica.agreed];
    return commandLostInRollback(lists?.complete(own, agreed) ?? own, agreed);
  }

  /** Called after each change of the state, and before `pick`. */
  follow(timers: MachineTimers, isLeader: boolean): void {
    const { clock, member } = this.#options;
    this.#failed.follow(timers);
    this.#held.follow(timers, isLeader && !this.#held.isEmpty ? this.#lostCommand : undefined);
    if (!this.hasWaiting) return;
    const mustWait = (command: string): boolean =>
      isLeader && member.compatibility.supportOf([command], true) !== "agreed";
    this.#postponed.follow(timers, clock.monotonicMs());
    this.#unsupported.check(timers, clock.monotonicMs(), mustWait);
  }

  /** The time until `pick` has work to do. */
  dueInMs(timers: MachineTimers, nowMs: number): number {
    const dueInMs = (timers.earliest?.atMs ?? Number.POSITIVE_INFINITY) - nowMs;
    if (this.#postponed.isEmpty) return dueInMs;
    return Math.min(dueInMs, this.#postponed.dueInMs(this.#options.clock.monotonicMs()));
  }

  /** Of the timers that will be picked without any outside change, the one that has been due the longest. */
  oldestDue(timers: MachineTimers, nowMs: number): { timer: PendingTimer; isPostponed: boolean } | undefined {
    const [next, postponed] = [timers.earliest, this.#postponed.oldest(timers)];
    if (postponed !== undefined && postponed.atMs <= (next?.atMs ?? nowMs))
      return { timer: postponed, isPostponed: true };
    return next !== undefined && next.atMs <= nowMs ? { timer: next, isPostponed: false } : undefined;
  }

  /** May return none, if it has only passed over timers. */
  pick(timers: MachineTimers, nowMs: number, costOf: CostOf): readonly TimerCommand[] {
    const postponed = this.#hasCaughtUp ? this.#pickPostponed(costOf) : [];
    this.#hasCaughtUp = false;
    return postponed.length > 0 ? postponed : this.#pickInOrder(timers, nowMs, costOf);
  }

  onSuccess({ name }: TimerCommand): void {
    this.#limits.onSuccess(name);
  }

  onThrow({ timer, name }: TimerCommand, cause: unknown, tookMs: number): void {
    this.#fail(timer, cause);
    this.#limits.onThrow(name);
    this.#postponed.onThrow(name, this.#options.clock.monotonicMs(), tookMs);
  }

  onUnsupported({ timer, name }: TimerCommand): void {
    this.#postponed.delete(timer);
    this.#unsupported.add(name, timer, this.#options.clock.monotonicMs());
  }

  /** No timer is due. The next ones may throw, however many have succeeded. */
  onIdle(): void {
    this.#limits.reset();
  }

  #pickInOrder(timers: MachineTimers, nowMs: number, costOf: CostOf): TimerCommand[] {
    const round: TimerCommand[] = [];
    const counts = new Map<string, number>();
    const holds = this.#lostCommand !== undefined;
    const due = timers.due(nowMs, ROUND_MAX);
    let cost = 0;
    for (const timer of due) {
      if (holds && timers.wasRestored(timer)) {
        this.#held.add(timer);
        continue;
      }
      const command = this.#commandOf(timer);
      if (command === undefined || this.#passOver(command)) continue;
      const count = counts.get(command.name) ?? 0;
      cost += costOf(command.name);
      if ((round.length > 0 && cost > 1) || count >= this.#limits.of(command.name)) return round;
      counts.set(command.name, count + 1);
      round.push(command);
    }
    this.#hasCaughtUp = due.length < ROUND_MAX;
    return round;
  }

  #pickPostponed(costOf: CostOf): TimerCommand[] {
    const limitOf = (command: string): number =>
      Math.min(Math.max(1, Math.floor(1 / costOf(command))), this.#limits.of(command));
    const timers = this.#postponed.next(this.#options.clock.monotonicMs(), limitOf);
    return timers.flatMap((timer) => this.#commandOf(timer) ?? []);
  }

  /** Puts a timer behind those of its command that are waiting, because the timers of one command keep their order. */
  #passOver(command: TimerCommand): boolean {
    if (!this.#unsupported.has(command.name)) return this.#postponed.add(command.name, command.timer);
    this.onUnsupported(command);
    return true;
  }

  /** Undefined if `onTimer` has failed. That costs no rebuild, so it postpones nothing. */
  #commandOf(timer: PendingTimer): TimerCommand | undefined {
    try {
      return this.#options.commandOf(timer);
    } catch (cause) {
      this.#fail(timer, cause);
      return undefined;
    }
  }

  #fail(timer: PendingTimer, cause: unknown): void {
    this.#postponed.delete(timer);
    this.#failed.add(timer, cause);
  }
}
