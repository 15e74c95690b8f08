import type { LossMark, Storage } from "../../storage/index.ts";
import type { MemberContext } from "../driver/member-context.ts";

/** Remembers that this member's store was damaged, until it has joined the group again. The group existed, so an empty one must not take its place. */
export class LostStore {
  readonly #context: Pick<MemberContext, "scope" | "logger" | "name">;
  #isLost = false;
  #mark: LossMark | undefined;

  constructor(context: Pick<MemberContext, "scope" | "logger" | "name">) {
    this.#context = context;
  }

  get isLost(): boolean {
    return this.#isLost;
  }

  /** The file that remembers this across restarts. Undefined for a custom store. */
  get path(): string | undefined {
    return this.#mark?.path;
  }

  onOpened({ predecessor, lossMark }: Storage): void {
    this.#mark ??= lossMark;
    this.#isLost ||= predecessor !== undefined || lossMark !== undefined;
  }

  /** The member has the group's state again. A mark that stays is harmless next to that state, and is removed after the next start. */
  onJoined(): void {
    const { scope, logger, name } = this.#context;
    const mark = this.#mark;
    this.#isLost = false;
    this.#mark = undefined;
    const warn = (cause: unknown): void =>
      logger.warn({ group: name, cause }, `this node could not delete ${mark?.path}`);
    if (mark !== undefined) scope.spawn(() => mark.remove().catch(warn));
  }
}
