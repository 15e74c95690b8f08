import { isError, MosaikError } from "../../env/index.ts";
import type { IncarnationId, Storage } from "../../storage/index.ts";
import type { MemberContext } from "../context/member-context.ts";
import type { PendingRestore, PendingRestores } from "../context/pending-restores.ts";
import { startOf } from "../log/start-positions.ts";
import type { Replica } from "../replica/replica.ts";
import { isRestoredFrom } from "./new-incarnation.ts";
import { readFacts, readImport } from "./state-export.ts";

/** How often an unrestorable backup is checked again, because an operator may replace or delete it. */
const CHECK_EVERY_MS = 5_000;
/**
 * A node that starts within this time with the same backup is part of the same restore. Later, its operator probably
 * wants to go back to that backup.
 */
const SAME_RESTORE_MS = 3_600_000;
const RESTORE_AGAIN =
  "to restore it, which loses the running group's writes, check the file in an empty directory, stop all nodes, run `mosaik discard` for this group on each, and run `mosaik restore`";

/** What the group is waiting for while this node has a pending backup. */
export interface WaitingReason {
  /** The backup cannot be restored, so an operator must act. */
  readonly isRefused: boolean;
  readonly text: string;
}

/**
 * Manages the backup that `mosaik restore` has left on this node. The group must start from it exactly once: deleting
 * it too early loses the data, and keeping it too long could bring back an old state.
 *
 * The backup is removed after the restored store is durable and before it serves. After a crash in a restore, either
 * the store is free and the backup exists, or the store has the state and no commands yet.
 *
 * For example, A and B both have the backup, and A restores it. B follows A, but keeps its own backup until the group
 * serves, because A may die with the only restored copy.
 */
export class Restore {
  readonly #context: MemberContext;
  readonly #backups: PendingRestores | undefined;
  #backup: PendingRestore | undefined;
  /** The loaded state, and the version of the backup that it came from. */
  #read: { readonly state: Replica; readonly version: string } | undefined;
  /** The version of the backup that the group is being formed from. */
  #formedWith: string | undefined;
  /** Why the backup cannot be restored. */
  #refusal: string | undefined;
  /** Counts the times that the store was bound. Whatever was started for a free store stops when it changes. */
  #round = 0;
  /** The backup stays on disk while the store follows a group that may never serve. */
  #kept: { readonly isSpare: boolean } | undefined;
  #releasing: Promise<void> | undefined;

  constructor(context: MemberContext, backups: PendingRestores | undefined) {
    this.#context = context;
    this.#backups = backups;
  }

  /** Looks for a backup. Called before the store opens, so that others learn of both at the same time. */
  async find(): Promise<void> {
    this.#backup = await this.#backups?.find(this.#context.name);
  }

  /** A backup is pending, whether or not it can be restored. */
  get isWaiting(): boolean {
    return this.#backup !== undefined;
  }

  get reason(): WaitingReason | undefined {
    if (this.#backup === undefined) return undefined;
    if (this.#refusal !== undefined) return { isRefused: true, text: this.#refusal };
    const verdict = this.#context.roles.verdictOf("vote", this.#context.selfId);
    if (verdict.type === "refused") {
      const why = `this node may not vote (\`not-allowed\`: ${verdict.reason})`;
      const fix = "run `mosaik restore` on another node, and delete this copy";
      return { isRefused: true, text: this.#rejectionText(this.#backup.path, why, fix) };
    }
    const begins = `${this.#groupLabel} will be restored from the backup on this node`;
    const { expect = 1 } = this.#context;
    const others =
      expect === 1
        ? "once another node responds, because the group may already exist"
        : `once ${expect} members are connected (\`expect\`): start the others`;
    const until = this.#read === undefined ? "once the backup has been read" : others;
    return { isRefused: false, text: `${begins} ${until}` };
  }

  /**
   * Reads the backup for a free store, and again whenever it is replaced. Resolves once the store is bound or the
   * backup is deleted.
   *
   * @param onChange - called when the state to start from changes or disappears
   */
  async follow(storage: Storage, onChange: () => void): Promise<void> {
    const round = this.#round;
    let version: string | undefined;
    while (round === this.#round && this.#backup !== undefined) {
      if (this.#backup.version !== version) {
        version = await this.#readBackup(storage, this.#backup);
        if (round !== this.#round) return;
        onChange();
      }
      await this.#context.scope.sleep(CHECK_EVERY_MS);
      const found = await this.#backups?.find(this.#context.name);
      if (round !== this.#round) return;
      this.#backup = found;
      if (found === undefined) this.#read = undefined;
      if (this.#read === undefined && this.#refusal === undefined) version = undefined;
    }
    onChange();
  }

  /** The state that the group starts with. Undefined while it is being read, or if it cannot be restored. */
  get state(): Replica | undefined {
    return this.#backup === undefined ? undefined : this.#read?.state;
  }

  /**
   * True if the backup with this state is still pending. If it was replaced or deleted, the state is dropped and
   * `follow` handles the rest.
   */
  async isCurrent(state: Replica): Promise<boolean> {
    const found = await this.#backups?.find(this.#context.name);
    if (this.#read?.state !== state) return false;
    this.#formedWith = this.#read.version;
    if (found?.version === this.#formedWith) return true;
    this.#read = undefined;
    return false;
  }

  /** @returns the version that was read. Undefined if another attempt may succeed */
  async #readBackup(storage: Storage, { path, version, read }: PendingRestore): Promise<string | undefined> {
    const { scope, isObserver } = this.#context;
    const round = this.#round;
    this.#read = undefined;
    this.#refusal = undefined;
    if (isObserver) {
      this.#rejectBackup(path, "this member never votes", "run `mosaik restore` on another node, and delete this copy");
      return version;
    }
    try {
      const state = await readImport(this.#context, storage, read(), path);
      // The store may have been bound meanwhile, in which case the state is not needed.
      if (round === this.#round) this.#read = { state, version };
      return version;
    } catch (cause) {
      if (scope.isClosed || !MosaikError.is(cause)) throw cause;
      const { message, cause: origin } = cause;
      const reason = isError(origin) ? `${message} (${origin.message})` : message;
      const refusal = MosaikError.is(cause, "snapshot-refused") ? cause.details.reason : undefined;
      const fix =
        refusal === "newer-version"
          ? "start the build that the backup was taken from, or restore an earlier backup"
          : "run `mosaik restore` with the correct file, or delete this file to start with an empty group";
      this.#rejectBackup(path, reason, fix);
      // The read may succeed next time.
      return refusal === "source-failed" ? undefined : version;
    }
  }

  get isKept(): boolean {
    return this.#kept !== undefined;
  }

  /**
   * The store is bound to a restored group that may not have served yet. The backup stays until `release` or `resume`.
   *
   * @param isSpare - the group is being restored right now from another node's backup, so it is no failure if this one
   * stays unused
   */
  keep(isSpare: boolean): void {
    this.#round++;
    this.#kept = { isSpare };
    this.#forgetBackup();
  }

  /** The group is serving, so a kept backup is moved aside. */
  release(incarnation: IncarnationId): void {
    const kept = this.#kept;
    if (kept === undefined) return;
    this.#kept = undefined;
    this.#context.scope.spawn(() => {
      this.#releasing = kept.isSpare ? this.end("spare") : this.endUnused(incarnation);
      return this.#releasing;
    });
  }

  /** The store is free again, so a kept backup is pending again. */
  async resume(): Promise<void> {
    await this.#releasing;
    if (this.#kept === undefined) return;
    this.#kept = undefined;
    await this.find();
  }

  /**
   * The store is bound to an incarnation that this node did not restore. That is a problem, unless another node has
   * just restored the same backup.
   */
  async endUnused(incarnation: IncarnationId): Promise<void> {
    this.#round++;
    const { env, scope, name } = this.#context;
    const isRecent = env.clock.wallMs() - startOf(incarnation).position / 1_000 < SAME_RESTORE_MS;
    const backup = isRecent ? await this.#backups?.find(name) : undefined;
    const facts = backup && (await readFacts(this.#context, backup.read()).catch(() => undefined));
    if (scope.isClosed) return;
    await this.end(facts !== undefined && isRestoredFrom(incarnation, facts) ? "spare" : "existed");
  }

  /** Reports that a restored state was quarantined. If its backup is still there, `end` reports that instead. */
  reportDiscarded(): void {
    if (this.isWaiting) return;
    const text = `${this.#groupLabel} formed without the restored state while this node was down, so that state was quarantined`;
    this.#context.problems.begin("restore-failed", "existed", `${text}; ${RESTORE_AGAIN} with the original file`);
  }

  /** The store is permanently bound, so the backup is never used again. */
  async end(outcome: "restored" | "spare" | "existed"): Promise<void> {
    this.#round++;
    const { problems, logger, name } = this.#context;
    const backup = await this.#backups?.find(name);
    // After a restart, `#formedWith` is unknown, so the file is assumed to be the backup that was restored.
    const isAnother = this.#formedWith !== undefined && backup?.version !== this.#formedWith;
    // The state may still be in the backup, so a failure must stop the member. Its next start tries again.
    if (outcome === "restored" && backup !== undefined && !isAnother) this.#context.runtime.file?.adopt(backup.path);
    try {
      if (outcome === "restored" && (backup === undefined || !isAnother)) {
        await backup?.remove();
        logger.info({ group: name }, `${this.#groupLabel} was restored from a backup`);
      } else if (backup !== undefined && outcome === "spare") {
        const path = await backup.setAside();
        logger.info({ group: name, path }, `${this.#groupLabel} was restored from the backup of another node`);
      } else if (backup !== undefined) {
        const path = await backup.setAside();
        const text = `${this.#groupLabel} already existed, so its backup was not restored and has been moved to ${path}`;
        problems.begin("restore-failed", "existed", `${text}; ${RESTORE_AGAIN} with this file`);
      }
    } catch (cause) {
      // A leftover backup file is no reason to stop a member that has the state.
      const reason = isError(cause) ? cause.message : String(cause);
      problems.begin(
        "restore-failed",
        "kept",
        `this node could not delete ${backup?.path}: ${reason}; delete it manually`,
      );
    }
    this.#forgetBackup();
  }

  #forgetBackup(): void {
    this.#backup = undefined;
    this.#read = undefined;
    this.#refusal = undefined;
  }

  get #groupLabel(): string {
    return `group \`${this.#context.name}\``;
  }

  #rejectBackup(path: string, reason: string, fix: string): void {
    this.#refusal = this.#rejectionText(path, reason, fix);
  }

  #rejectionText(path: string, reason: string, fix: string): string {
    return `${this.#groupLabel} cannot form, because the backup in ${path} cannot be restored: ${reason}; ${fix}`;
  }
}
