import type { GroupProblems } from "../../env/index.ts";
import type { Support } from "../log/version-agreement.ts";
import type { MachineTimers, PendingTimer } from "../machine/timers.ts";
import { SkippedTimers } from "./skipped-timers.ts";

const FIX = "roll forward or, if you have removed the command on purpose, increase `version`";

/**
 * A command that the group has used, and that this build lacks although it has the same version. The build has then
 * been rolled back. A higher version may drop commands.
 */
export function commandLostInRollback(own: Support, agreed: Support | undefined): string | undefined {
  return agreed?.version === own.version ? agreed.commands.find((name) => !own.commands.includes(name)) : undefined;
}

/**
 * The due timers that a rolled-back build has restored from a snapshot. A command that it lacks may have set them, so
 * its `onTimer` could mistake their ids for older kinds.
 */
export class HeldTimers {
  readonly #group: string;
  readonly #problems: GroupProblems;
  readonly #skipped = new SkippedTimers<{ readonly timer: PendingTimer }>();
  #reported: PendingTimer | undefined;

  constructor(group: string, problems: GroupProblems) {
    this.#group = group;
    this.#problems = problems;
  }

  get isEmpty(): boolean {
    return this.#skipped.isEmpty;
  }

  add(timer: PendingTimer): void {
    this.#skipped.add({ timer });
  }

  /**
   * Called after each change of the state. Reports the oldest timer that is still set.
   *
   * @param lostCommand - undefined releases all timers, because this member does not lead, or lacks no command
   */
  follow(timers: MachineTimers, lostCommand: string | undefined): void {
    if (lostCommand === undefined) this.#skipped.resume();
    const oldest = this.#skipped.follow(timers)?.timer;
    if (oldest === this.#reported) return;
    this.#reported = oldest;
    if (oldest === undefined) return this.#problems.end("timers-held", "");
    const subject = `group \`${this.#group}\` holds timer ${JSON.stringify(oldest.id)} and the others from its snapshot`;
    const text = `${subject}, because this build lacks command \`${lostCommand}\`, which may have set them: ${FIX}`;
    this.#problems.begin("timers-held", "", text, { isLoggedOnce: true });
  }
}
