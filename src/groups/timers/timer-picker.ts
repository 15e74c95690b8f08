import type { Clock } from "../../env/index.ts";
import type { MachineTimers, PendingTimer } from "../machine/timers.ts";
import type { GroupMember } from "../member/group-member.ts";
import { CommandLimits, ROUND_MAX } from "./command-limits.ts";
import { FailedTimers } from "./failed-timers.ts";
import { commandLostInRollback, HeldTimers } from "./held-timers.ts";
import { PostponedTimers } from "./postponed-timers.ts";
import type { TimerRoom } from "./timer-room.ts";
import { UnsupportedTimers } from "./unsupported-timers.ts";

/** Looking at this many timers takes a few milliseconds. */
const SEEN_MAX = 4_096;

/** What `onTimer` returned for a timer. */
export interface TimerCommand {
  readonly timer: PendingTimer;
  readonly value: unknown;
  /** Empty for a class's command that has no name. */
  readonly name: string;
}

interface DueTimer {
  readonly timer: PendingTimer;
  readonly isPostponed?: boolean;
  readonly line?: string | undefined;
}

interface Round {
  readonly timers: MachineTimers;
  readonly nowMs: number;
  readonly room: TimerRoom;
  readonly commands: TimerCommand[];
  readonly counts: Map<string, number>;
}

interface TimerPickerOptions {
  readonly name: string;
  readonly clock: Clock;
  readonly member: Pick<GroupMember, "compatibility" | "problems" | "raftNode">;
  readonly commandOf: (timer: PendingTimer) => TimerCommand;
  /** The name by which the outbox knows a command. */
  readonly lineOf: (command: string) => string;
}

/**
 * Picks the timers of each round. They fire in the order of their times, except that it passes over those that are
 * held, have failed, are unsupported or are postponed, so that they delay no others. A timer that lacks room in the
 * outbox moves to its command's *line*, where it costs nothing until there is room.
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
  #turn = 0;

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
    const { compatibility } = member;
    const lacksField = (command: string): boolean =>
      compatibility.inputGapsOf(compatibility.own).some((gap) => gap.command === command);
    const mustWait = (command: string): boolean =>
      isLeader && (compatibility.supportOf([command], true) !== "agreed" || lacksField(command));
    this.#postponed.follow(timers, clock.monotonicMs());
    this.#unsupported.check(timers, clock.monotonicMs(), mustWait);
  }

  /** The time until `pick` has work to do. */
  dueInMs(timers: MachineTimers, nowMs: number, room: TimerRoom): number {
    const { clock, lineOf } = this.#options;
    const firsts = [undefined, ...openLines(timers, room)].map((line) => timers.earliestIn(line));
    return Math.min(
      ...firsts.map((timer) => (timer?.atMs ?? Number.POSITIVE_INFINITY) - nowMs),
      this.#postponed.dueInMs(clock.monotonicMs(), (command) => room.blockerOf(lineOf(command)) === undefined),
    );
  }

  /** Of the timers that are going to be picked, the one that has been due the longest. */
  oldestDue(timers: MachineTimers, nowMs: number): DueTimer | undefined {
    const firsts = [
      { timer: this.#postponed.oldest(timers), isPostponed: true },
      ...[undefined, ...timers.lines].map((line) => ({ timer: timers.earliestIn(line), line })),
    ];
    const due = firsts.filter((one) => one.timer !== undefined && one.timer.atMs <= nowMs) as DueTimer[];
    return due.sort((a, b) => a.timer.atMs - b.timer.atMs)[0];
  }

  /** May return none, if it has only passed over timers. */
  pick(timers: MachineTimers, nowMs: number, room: TimerRoom): readonly TimerCommand[] {
    const postponed = this.#hasCaughtUp ? this.#pickPostponed(room) : [];
    this.#hasCaughtUp = false;
    return postponed.length > 0 ? postponed : this.#pickInOrder(timers, nowMs, room);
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

  /** Any due timer has been passed over. The next ones may throw, however many have succeeded. */
  onIdle(timers: MachineTimers | undefined): void {
    if (timers !== undefined && this.#postponed.oldest(timers) !== undefined) return;
    this.#limits.reset((command) => timers?.earliestIn(this.#options.lineOf(command)) !== undefined);
  }

  /** Lines that have room get at least half of the round, and take turns at going first. */
  #pickInOrder(timers: MachineTimers, nowMs: number, room: TimerRoom): TimerCommand[] {
    const round: Round = { timers, nowMs, room, commands: [], counts: new Map() };
    const lines = openLines(timers, room);
    this.#hasCaughtUp = this.#fill(round, undefined, lines.length > 0 ? ROUND_MAX / 2 : ROUND_MAX);
    lines.push(...lines.splice(0, this.#turn++ % lines.length));
    for (const line of lines) this.#fill(round, line, ROUND_MAX);
    for (const { timer, name } of round.commands) {
      // If the round fails, the later timers in the line must not pass this one.
      const line = this.#options.lineOf(name);
      timers.resume(timer, timers.earliestIn(line) && line);
    }
    return round.commands;
  }

  /** Moves due timers from a line, or from outside all lines, to the round. Returns true if none is left. */
  #fill({ timers, nowMs, room, commands, counts }: Round, from: string | undefined, countMax: number): boolean {
    const holds = this.#lostCommand !== undefined;
    for (let seen = 0; seen < SEEN_MAX && commands.length < countMax; seen++) {
      const timer = timers.earliestIn(from);
      if (timer === undefined || timer.atMs > nowMs) return true;
      const command = holds && timers.wasRestored(timer) ? void this.#held.add(timer) : this.#commandOf(timer);
      timers.skip(timer);
      if (command === undefined) continue;
      const [line, count] = [this.#options.lineOf(command.name), counts.get(command.name) ?? 0];
      if (room.blockerOf(line) !== undefined || (line !== from && timers.earliestIn(line) !== undefined)) {
        timers.resume(timer, line);
        if (line === from) break;
      } else if (!this.#passOver(command)) {
        if (count >= this.#limits.of(command.name)) {
          timers.resume(timer);
          break;
        }
        room.take(line);
        counts.set(command.name, count + 1);
        commands.push(command);
      }
    }
    return false;
  }

  #pickPostponed(room: TimerRoom): TimerCommand[] {
    const { clock, lineOf } = this.#options;
    const limitOf = (name: string): number => (room.blockerOf(lineOf(name)) === undefined ? this.#limits.of(name) : 0);
    const commands = this.#postponed.next(clock.monotonicMs(), limitOf).flatMap((one) => this.#commandOf(one) ?? []);
    return commands.filter(({ name }) => room.take(lineOf(name)));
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

function openLines(timers: MachineTimers, room: TimerRoom): string[] {
  return timers.lines.filter((line) => room.blockerOf(line) === undefined);
}
