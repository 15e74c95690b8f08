import type { Index } from "../../raft/index.ts";
import type { MemberContext } from "../context/member-context.ts";
import type { RestoreReport } from "../machine/runtime.ts";
import type { Replica } from "../replica/replica.ts";

/** Reports what an operator must know when builds and snapshots differ in the shape of the state. */
export class ShapeReporter {
  readonly #context: MemberContext;
  readonly #replica: Replica;
  #logged: RestoreReport | undefined;
  /** The store has no snapshot with the last migration yet, so the build before it can still start. */
  #canRollBack: boolean;
  /** The index of a snapshot that this member needed, and that is too new for this build. */
  #unreadableIndex: Index | undefined;

  /** @param replica - has restored the stored snapshot, if there is one */
  constructor(context: MemberContext, replica: Replica) {
    this.#context = context;
    this.#replica = replica;
    this.#canRollBack = (replica.restoredVersion ?? 1) < context.runtime.shapeVersion;
    this.tick();
  }

  tick(): void {
    if (this.#unreadableIndex !== undefined && this.#replica.index >= this.#unreadableIndex) this.stop();
    const { restoreReport, restoredVersion = 1 } = this.#replica;
    if (restoreReport === this.#logged) return;
    this.#logged = restoreReport;
    const { logger, name, runtime } = this.#context;
    if (restoreReport?.warning !== undefined) logger.warn({ group: name }, restoreReport.warning);
    if (restoredVersion >= runtime.shapeVersion) this.onSaved();
  }

  /** The member does not halt, because another one may still have an older snapshot, or the log. */
  onNewerSnapshot(index: Index, version: number): void {
    this.#unreadableIndex = index;
    const { problems, name, runtime } = this.#context;
    const needs = `needs a snapshot of version ${version} of state machine \`${runtime.name}\``;
    const text = `group \`${name}\`: this member ${needs}, but this build has version ${runtime.version}`;
    problems.begin("upgrade-needed", "", `${text}: upgrade it to version ${version} or later`);
  }

  /** Ends the report of `onNewerSnapshot`. */
  stop(): void {
    this.#unreadableIndex = undefined;
    this.#context.problems.end("upgrade-needed", "");
  }

  /** This member has stored a snapshot in this build's shape. */
  onSaved(): void {
    if (!this.#canRollBack) return;
    this.#canRollBack = false;
    const { logger, name, runtime } = this.#context;
    const version = runtime.shapeVersion;
    // The agreement has ended that time already, or the group started with this version.
    if ((this.#replica.agreed?.version ?? version) >= version) return;
    const stored = `this member stored its first snapshot with migration ${version} of state machine \`${runtime.name}\``;
    logger.info({ group: name, version }, `${stored}, so it can no longer be rolled back to an earlier version`);
  }
}
