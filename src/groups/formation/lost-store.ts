import type { PeerId } from "../../identity/index.ts";
import type { LossMark, Storage } from "../../storage/index.ts";
import type { MemberContext } from "../context/member-context.ts";

/**
 * Remembers that this member's store was damaged. The replacement store is empty, so the member looks new, and could
 * form an empty group that hides the loss of the data.
 *
 * `isLost` stays true until the member has the group's state again, and a marker file keeps it across restarts.
 * Meanwhile, neither this member nor those that have it in `peers` form an empty group.
 *
 * For example, the only member of a group finds its store corrupt at startup. It does not serve an empty state, but
 * waits for the operator to restore a backup.
 */
export class LostStore {
  /**
   * The other members that have reported such a loss. One stays here while it is away, because it must restart to
   * restore a backup.
   */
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

  /**
   * Called when the member has the group's state again. If the marker file cannot be deleted, it does no harm, and the
   * next start retries.
   */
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
