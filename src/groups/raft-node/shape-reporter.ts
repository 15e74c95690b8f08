import type { MemberContext } from "../driver/member-context.ts";
import type { RestoreReport } from "../machine/runtime.ts";
import type { Replica } from "../replica/replica.ts";

/** Reports what an operator must know when builds and snapshots differ in the shape of the state. */
export class ShapeReporter {
  readonly #context: MemberContext;
  readonly #replica: Replica;
  #logged: RestoreReport | undefined;
  /** The store has no snapshot with the last migration yet, so the build before it can still start. */
  #canRollBack: boolean;

  /** @param replica - has restored the stored snapshot, if there is one */
  constructor(context: MemberContext, replica: Replica) {
    this.#context = context;
    this.#replica = replica;
    this.#canRollBack = (replica.restoredVersion ?? 1) < context.runtime.shapeVersion;
    this.tick();
  }

  tick(): void {
    const { restoreReport, restoredVersion = 1 } = this.#replica;
    if (restoreReport === this.#logged) return;
    this.#logged = restoreReport;
    const { logger, name, runtime } = this.#context;
    if (restoreReport?.warning !== undefined) logger.warn({ group: name }, restoreReport.warning);
    if (restoredVersion >= runtime.shapeVersion) this.onSaved();
  }

  /** This member has stored a snapshot in this build's shape. */
  onSaved(): void {
    if (!this.#canRollBack) return;
    this.#canRollBack = false;
    const { logger, name, runtime } = this.#context;
    const version = runtime.shapeVersion;
    const stored = `this member stored its first snapshot with migration ${version} of state machine \`${runtime.name}\``;
    logger.info({ group: name, version }, `${stored}, so it can no longer be rolled back to an earlier version`);
  }
}
