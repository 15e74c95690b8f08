/**
 * Saves groups so that each sender agrees with the queues that its outbox feeds, without a commit across groups. A
 * sender is a database, or a state machine with `emits`.
 *
 * - No job comes from a write that the backup lacks, because the queues are saved first, and the sender's leader
 *   confirms that its backup is current.
 * - No message is lost, because it is deleted only after its delivery, and the queue's group confirms that it received
 *   nothing from before its own backup until the sender's had started.
 *
 * Neither depends on the pause, which only lets that check pass under load.
 *
 * A group that the application closes meanwhile is left out, unless an outbox links it to a saved one.
 */
import type { BackupGroup, BackupSummary, DeliveryMarks } from "../../operate/index.ts";
import { CliFailure, EXIT } from "../../terminal/index.ts";
import { GroupUnavailable, isGroupClosed } from "./group-failure.ts";
import { OutboxPause, type PauseEnv } from "./outbox-pause.ts";
import type { BackupSource } from "./source.ts";

const ATTEMPTS = 3;
const INCONSISTENT = "inconsistent";

type Pieces = ReturnType<BackupSource["read"]>;

export interface SaveOptions<Saved> {
  readonly env: PauseEnv;
  readonly source: Pick<BackupSource, "controlOutbox" | "read">;
  readonly groups: readonly BackupGroup[];
  /** Stores a group's backup, and replaces that of an earlier attempt. */
  readonly save: (group: BackupGroup, pieces: Pieces) => Promise<Saved>;
}

export interface SavedGroups<Saved> {
  readonly saved: readonly Saved[];
  /** The groups that were left out. `save` may have stored some of them before they closed. */
  readonly closed: readonly string[];
}

/** What a later attempt can no longer learn from a closed group. */
interface Findings {
  /** The marks of each group other than a sender, from before its backup. */
  readonly marks: Map<string, DeliveryMarks>;
  readonly closed: Set<string>;
}

/** @throws `CliFailure`; errors of `source` and `save` */
export async function saveGroups<Saved>(options: SaveOptions<Saved>): Promise<SavedGroups<Saved>> {
  const findings: Findings = { marks: new Map(), closed: new Set() };
  for (let attempt = 1; ; attempt++) {
    try {
      return await new Attempt(options, findings).run();
    } catch (error) {
      if (attempt === ATTEMPTS || !(error instanceof CliFailure && error.code === INCONSISTENT)) throw error;
    }
  }
}

class Attempt<Saved> {
  readonly #options: SaveOptions<Saved>;
  readonly #pause: OutboxPause;
  readonly #marks: Findings["marks"];
  readonly #closed: Findings["closed"];

  constructor(options: SaveOptions<Saved>, { marks, closed }: Findings) {
    this.#options = options;
    this.#marks = marks;
    this.#closed = closed;
    this.#pause = new OutboxPause(options.env, options.source);
  }

  /** Saves the groups without an outbox before or after the pause, to keep it short. */
  async run(): Promise<SavedGroups<Saved>> {
    const { groups, save } = this.#options;
    const [allSenders, states] = partition(groups, maySend);
    if (allSenders.length > 0) await this.#updateMarks(states);
    const [receivers, otherStates] = partition(states, (group) => this.#hasOutbox(group));
    const [senders, otherSenders] = partition(allSenders, (group) => this.#hasOutbox(group));
    const saved = new Map<string, Saved>();
    try {
      for (const group of [...otherStates, ...receivers, ...senders, ...otherSenders]) {
        const onStarted = async (): Promise<void> => {
          if (maySend(group)) await this.#checkNothingDelivered(group.name);
          if (group === senders.at(-1)) void this.#pause.end();
        };
        await this.#unlessClosed(group.name, async () => {
          if (receivers.includes(group)) this.#marks.set(group.name, await this.#pause.add(group.name));
          saved.set(group.name, await save(group, this.#read(group, onStarted)));
        });
      }
    } finally {
      await this.#pause.end();
    }
    // A sender may have delivered its first message just before it closed.
    if (allSenders.some(({ name }) => this.#closed.has(name))) await this.#updateMarks(states);
    this.#checkClosedGroups();
    const kept = [...saved].filter(([name]) => !this.#closed.has(name));
    return { saved: kept.map(([, one]) => one), closed: [...this.#closed] };
  }

  /** @returns undefined if the group has closed, either before the step or during it */
  async #unlessClosed<T>(group: string, step: () => Promise<T>): Promise<T | undefined> {
    try {
      return this.#closed.has(group) ? undefined : await step();
    } catch (error) {
      if (!isGroupClosed(error)) throw error;
      this.#closed.add(group);
      return undefined;
    }
  }

  /** @throws `CliFailure` unless the backup is of use without the closed groups */
  #checkClosedGroups(): void {
    const [closed, saved] = partition(this.#options.groups, ({ name }) => this.#closed.has(name));
    if (saved.length === 0)
      throw new CliFailure(EXIT.no, "no-group", "the node closed all its groups during the backup, so none was saved");
    for (const group of closed) {
      const linked = saved.find((other) => this.#areLinked(group, other));
      if (linked === undefined) continue;
      const reason = `an outbox links it to \`${linked.name}\`, so writes and their jobs would not match`;
      const text = `the node closed \`${group.name}\` during the backup, and ${reason}: keep both groups open, and back up again`;
      throw new CliFailure(EXIT.no, "no-group", text);
    }
  }

  /** @param onStarted - called once the content of the backup is fixed */
  async *#read(group: BackupGroup, onStarted: () => Promise<void>): Pieces {
    const pieces = this.#options.source.read(group.name);
    try {
      let next = await pieces.next();
      await onStarted();
      for (; next.done !== true; next = await pieces.next()) yield next.value;
      if (next.value.entriesLeftOut === undefined || !this.#hasOutbox(group)) return next.value;
      throw new GroupUnavailable(
        group.name,
        INCONSISTENT,
        `the backup of \`${group.name}\` may lack acknowledged writes, so writes and their jobs may not match: ` +
          "see `mosaik status`, or back up each group by name",
      );
    } finally {
      await pieces.return(undefined as unknown as BackupSummary);
    }
  }

  /** Asks the groups that were not paused too, because an outbox may have delivered its first message. */
  async #checkNothingDelivered(sender: string): Promise<void> {
    for (const [group, before] of this.#marks) {
      const after = await this.#readMarks(group);
      if (after === undefined) continue;
      if (outboxesOf(sender, { ...before, ...after }).every((outbox) => before[outbox] === after[outbox])) continue;
      this.#marks.set(group, after);
      throw inconsistent(
        `the outbox of \`${sender}\` kept delivering to \`${group}\` during the backup, so writes would lose their jobs: ` +
          `back up from a node that may write to \`${group}\``,
      );
    }
  }

  async #updateMarks(states: readonly BackupGroup[]): Promise<void> {
    for (const { name } of states) {
      const marks = await this.#readMarks(name);
      if (marks !== undefined) this.#marks.set(name, marks);
    }
  }

  #readMarks(group: string): Promise<DeliveryMarks | undefined> {
    const request = { action: "read", id: this.#pause.id } as const;
    return this.#unlessClosed(group, () => this.#options.source.controlOutbox(group, request));
  }

  /** True if messages have passed between this group and another one in the backup. */
  #hasOutbox(group: BackupGroup): boolean {
    return this.#options.groups.some((other) => this.#areLinked(group, other));
  }

  #areLinked(group: BackupGroup, other: BackupGroup): boolean {
    const [sender, receiver] = maySend(group) ? [group.name, other.name] : [other.name, group.name];
    return maySend(other) !== maySend(group) && outboxesOf(sender, this.#marks.get(receiver) ?? {}).length > 0;
  }
}

export function maySend({ kind, emits }: BackupGroup): boolean {
  return kind === "database" || emits === true;
}

function outboxesOf(sender: string, marks: DeliveryMarks): string[] {
  return Object.keys(marks).filter((outbox) => outbox.startsWith(`${sender}/`));
}

function partition<T>(items: readonly T[], isFirst: (item: T) => boolean): [T[], T[]] {
  return [items.filter(isFirst), items.filter((item) => !isFirst(item))];
}

function inconsistent(message: string): CliFailure {
  return new CliFailure(EXIT.no, INCONSISTENT, message);
}
