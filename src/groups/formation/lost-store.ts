import type { PeerId } from "../../identity/index.ts";
import type { LossMark, Storage } from "../../storage/index.ts";
import type { MemberContext } from "../driver/member-context.ts";

/** Remembers that this member's store was damaged, until it has joined the group again. The group existed, so an empty one must not take its place. */
export class LostStore {
  /** The other members that have reported such a loss. One stays here while it is away, because it must restart to restore a backup. */
  readonly peers = new Set<PeerId>();
  readonly #context: Pick<MemberContext, "scope" | "logger" | "name" | "connections" | "roles">;
  #isLost = false;
  #mark: LossMark | undefined;

  constructor(context: MemberContext) {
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

  /** Updates `peers`. A member that may not vote cannot keep the others from forming the group. */
  recordPeers(): void {
    const { connections, roles } = this.#context;
    for (const connection of connections.all) {
      if (connection.status.hasLostStore === true && roles.mayVote(connection)) this.peers.add(connection.peer);
      else this.peers.delete(connection.peer);
    }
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
