import { describePeer } from "../../discovery/index.ts";
import { type MosaikError, mosaikError } from "../../env/index.ts";
import type { FileProgress } from "../catch-up/file-source.ts";
import type { MemberContext } from "../context/member-context.ts";
import type { RaftDriver } from "../driver/raft-driver.ts";
import { startOf } from "../log/start-positions.ts";
import type { Support } from "../log/version-agreement.ts";
import type { MachineRuntime } from "../machine/runtime.ts";
import type { StateFile, StateFileEvents } from "../machine/state-file.ts";
import { USE_SAME_BUILD } from "../peers/handshake.ts";
import type { MachineFailure } from "../replica/replica.ts";

/** The next attempt to copy a file has usually failed again by then, if the cause remains. */
const REJECTED_LASTS_MS = 60_000;

export interface AttachedFileOptions
  extends Pick<StateFileEvents, "incarnation" | "hasSnapshot" | "onDigest" | "sender"> {
  readonly context: MemberContext;
  readonly driver: Pick<RaftDriver, "wake">;
  readonly progress: () => FileProgress | undefined;
}

/**
 * The `StateFile` of one incarnation's replica. It outlives the replica, so this also keeps the reports of one
 * incarnation from reaching another.
 */
export class AttachedFile {
  /** The runtime of the live replica. */
  readonly runtime: MachineRuntime;
  readonly #file: StateFile;
  readonly #options: AttachedFileOptions;
  #isChecked = false;
  #isStopped = false;

  constructor(file: StateFile, options: AttachedFileOptions) {
    this.#file = file;
    this.#options = options;
    const { selfId, directory, knownVoters } = options.context;
    this.runtime = file.attach({
      incarnation: options.incarnation,
      startPosition: startOf(options.incarnation).position,
      hasSnapshot: options.hasSnapshot,
      onDigest: (position, digest) => {
        if (this.#isChecked) options.onDigest(position, digest);
      },
      onChange: () => this.#onChange(),
      sender: options.sender,
      describe: (peer) =>
        describePeer(peer, peer === selfId ? directory.self : (directory.get(peer) ?? knownVoters.get(peer))),
    });
  }

  /**
   * Waits in the background until the file has been compared with the stored snapshot. Until then, it may turn out to
   * be missing.
   */
  check(): void {
    const onChecked = (): void => {
      this.#isChecked = true;
      this.#onChange();
    };
    this.#file.position().then(onChecked, onChecked);
  }

  get isSound(): boolean {
    return this.#isChecked && this.#file.trouble === undefined && this.damage === undefined;
  }

  /** Undefined until the check, because earlier damage may be that of the previous incarnation. */
  get damage(): string | undefined {
    return this.#isChecked ? this.#file.damage : undefined;
  }

  get hasSurplus(): boolean {
    return this.#file.hasSurplus;
  }

  get isRecoverable(): boolean {
    return this.damage === undefined || this.hasSurplus;
  }

  get trouble(): string | undefined {
    return this.#file.trouble;
  }

  get blocker(): string | undefined {
    return this.#file.blocker;
  }

  get isOverloaded(): boolean {
    return this.#file.isOverloaded;
  }

  get hasBacklog(): boolean {
    return this.#file.stats.backlogBytes > 0;
  }

  /** Undefined unless this member is copying another member's file. */
  get copy(): FileProgress | undefined {
    return this.#options.progress();
  }

  /** The disk did not take another member's file. The own file may be fine, so it reports nothing. */
  onCopyRejected(cause: MosaikError): void {
    const { problems, name } = this.#options.context;
    const text = `this node cannot store a copy of database \`${name}\`: ${cause.message}; it needs disk space for the whole file`;
    problems.begin("storage-full", "copy", text, { lastsMs: REJECTED_LASTS_MS });
  }

  /** See `StateFile.position`. */
  position(): Promise<number> {
    return this.#file.position();
  }

  /**
   * @throws `closed`, which drops a snapshot silently: the file reports its own problem, and no failure of it must stop
   * the member
   */
  async flush(): Promise<void> {
    try {
      await this.#file.flush();
    } catch (cause) {
      throw mosaikError("closed", "the file could not be flushed", { cause });
    }
  }

  /**
   * The signature of a state with a file names the build of its engine, so the usual advice about settings would
   * mislead.
   */
  explain(failure: MachineFailure, agreed: Support | undefined): MachineFailure {
    const { version, signature } = this.#options.context.runtime;
    if (agreed?.version !== version || agreed.signature === signature) return failure;
    return {
      ...failure,
      neededBuild: `the database was written with ${agreed.signature}, but this node has ${signature}: ${USE_SAME_BUILD}`,
    };
  }

  stop(): void {
    this.#isStopped = true;
    this.#options.context.diskSpace.forget(this);
  }

  #onChange(): void {
    const { context, driver } = this.#options;
    if (this.#isStopped) return;
    const trouble = this.blocker === undefined ? this.trouble : undefined;
    const refusal =
      trouble === undefined ? undefined : mosaikError("storage-full", trouble, { cause: new Error(trouble) });
    context.diskSpace.record(this, refusal);
    driver.wake();
    context.onChange();
  }
}
