import { LIMITS, type Logger, MosaikError } from "../../env/index.ts";
import { type GroupRegistry, isClosedByApplication, type JoinedMember } from "../../groups/index.ts";
import { type BackupRequest, encodeBackupAnswer, REFUSAL } from "../frames.ts";
import {
  checkRole,
  findProvedGroup,
  type InspectorLink,
  type ReadableNode,
  ReadRefusal,
} from "./answer-collection-read.ts";
import { BackupTransfer } from "./backup-transfer.ts";

export interface BackedUpNode extends Omit<ReadableNode, "read"> {
  readonly groups: Pick<GroupRegistry, "members" | "unjoinedStores">;
  readonly logger: Logger;
  /** The steps that the operator socket has too. Their results are plain JSON. */
  readonly backups: {
    describe(joined: JoinedMember): object;
    /** @throws MosaikError */
    checkClient(joined: JoinedMember, knowsEmits: boolean | undefined): void;
    /**
     * @returns `marks` as a list of pairs, or an `error`
     * @throws MosaikError
     */
    controlOutbox(
      joined: JoinedMember,
      request: NonNullable<BackupRequest["outbox"]>,
      signal: AbortSignal,
    ): Promise<object>;
    readRevision(joined: JoinedMember, intervalMs: number, signal: AbortSignal): Promise<string | undefined>;
    complete(joined: JoinedMember, hasConflict: boolean | undefined): void;
  };
}

/**
 * Serves the backups of one link, one at a time. The client asks for each chunk, and each time proves what an observer
 * of the group would. So it can renew its tickets during a transfer, and gets nothing more once it has lost its access.
 */
export class BackupSession {
  readonly #node: BackedUpNode;
  /**
   * The members whose backup this client has fetched to its end, or whose revision it can compare with that of a stored
   * one.
   */
  readonly #fetched = new WeakSet<object>();
  #transfer: BackupTransfer | undefined;
  #isNodeDescribed = false;
  /** Only continuous backups read revisions. They would fill the log. */
  #isContinuous = false;

  constructor(node: BackedUpNode) {
    this.#node = node;
  }

  /**
   * @returns the answer in parts
   * @throws ReadRefusal; the reason of `signal`
   */
  async answer(inspector: InspectorLink, request: BackupRequest, signal: AbortSignal): Promise<Iterable<Uint8Array>> {
    const { groups } = this.#node;
    // The application may have closed the group and joined it again since the transfer started.
    const transferred = request.step === "next" ? this.#transfer?.member : undefined;
    const member = transferred ?? groups.members.find(({ id }) => id === request.group)?.member;
    try {
      const joined = await this.#authorize(inspector, request);
      signal.throwIfAborted();
      if (request.step !== "next") return encodeBackupAnswer(await this.#perform(joined, request, inspector, signal));
      const answer = await this.#readChunk(joined);
      // The client may have been revoked while it waited for the chunk.
      await this.#authorize(inspector, request);
      return answer;
    } catch (cause) {
      if (request.step === "next") this.end();
      signal.throwIfAborted();
      const isDenied = cause instanceof ReadRefusal && cause.code !== REFUSAL.notHere;
      if (!isDenied && isClosedByApplication(member, groups.members))
        return encodeBackupAnswer({ error: { code: "no-group", message: "the node has closed the group" } });
      if (!MosaikError.is(cause)) throw cause;
      return encodeBackupAnswer({ error: { code: cause.code, message: cause.message } });
    }
  }

  /** Drops the backup that is in flight. */
  end(): void {
    this.#transfer?.end();
    this.#transfer = undefined;
  }

  async #authorize({ link, shown }: InspectorLink, request: BackupRequest): Promise<JoinedMember> {
    const joined = findProvedGroup(link, request, this.#node);
    await checkRole(joined, "member", shown, this.#node);
    return joined;
  }

  async #perform(
    joined: JoinedMember,
    { step, outbox, intervalMs, knowsEmits, hasConflict }: BackupRequest,
    { link }: InspectorLink,
    signal: AbortSignal,
  ): Promise<object> {
    const { backups, logger, scope } = this.#node;
    if (outbox !== undefined) return backups.controlOutbox(joined, outbox, signal);
    if (intervalMs !== undefined) {
      this.#isContinuous = true;
      const revision = await backups.readRevision(joined, intervalMs, signal);
      if (revision !== undefined) this.#fetched.add(joined.member);
      return { revision };
    }
    if (step === "describe") return { ...backups.describe(joined), ...(await this.#describeNodeOnce()) };
    this.end();
    if (step === "start") {
      backups.checkClient(joined, knowsEmits);
      const level = this.#isContinuous ? "debug" : "info";
      logger[level]({ group: joined.name, peer: link.remoteId }, "a client requested a backup over the network");
      this.#transfer = new BackupTransfer(joined, scope);
    } else if (step === "complete") {
      if (!this.#fetched.has(joined.member)) throw new ReadRefusal(REFUSAL.notHere, "no whole backup was fetched");
      backups.complete(joined, hasConflict);
    }
    return {};
  }

  /** The list may be long, and a client asks for the description of each group. */
  async #describeNodeOnce(): Promise<object> {
    const { unjoinedStores } = this.#node.groups;
    const ids = this.#isNodeDescribed ? [] : unjoinedStores.ids.slice(0, LIMITS.entryUnjoinedStoresMax);
    this.#isNodeDescribed = true;
    const names = (await unjoinedStores.labelsOf(ids)).flatMap(({ name, isHidden }) => (isHidden ? [] : [name]));
    return { ...(ids.length > 0 && { unjoinedStores: ids }), ...(names.length > 0 && { unjoinedNames: names }) };
  }

  async #readChunk({ member }: JoinedMember): Promise<Iterable<Uint8Array>> {
    // The proof for one group must not open the transfer of another.
    if (this.#transfer?.member !== member)
      throw new ReadRefusal(REFUSAL.notHere, "no backup of the group is in flight");
    const step = await this.#transfer.next();
    if (step.done !== true) return encodeBackupAnswer({}, step.value);
    this.end();
    this.#fetched.add(member);
    return encodeBackupAnswer({ summary: step.value });
  }
}
