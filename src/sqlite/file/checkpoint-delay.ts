/**
 * Makes a checkpoint wait for the read views that were open when it became due. If it also waited for later ones,
 * overlapping reads would starve it.
 */
import type { FileGauges } from "./messages.ts";
import type { ReadViews, ViewKey } from "./read-views.ts";

/** For the journal, and for the log that waits for the next snapshot. */
const KEPT_MAX = { bytes: 256 * 1_024 * 1_024, shareOfSpareSpace: 1 / 4 } as const;
/** A backup or a copy has a deadline, which a report could use up. */
const FREEZE_WAIT_SECONDS_MAX = 3;

export class CheckpointDelay {
  readonly #views: ReadViews;
  /** The latest wait. Its checkpoint ends the epoch. */
  #wait: { readonly epoch: number; awaited: ViewKey[]; commandBytes: number; freezeSeconds: number } | undefined;
  /** By slot. A read that loses a second view runs on the engine's thread, where writes wait for it. */
  readonly #retries: ViewKey[] = [];

  constructor(views: ReadViews) {
    this.#views = views;
  }

  /**
   * Starts or continues the wait of a checkpoint that is due.
   *
   * @returns false once the checkpoint should run
   */
  postpone({ bytes, journalBytes, spaceBytes = Number.POSITIVE_INFINITY }: FileGauges): boolean {
    if (journalBytes === 0) return false;
    const views = this.#views;
    if (this.#wait?.epoch !== views.epoch)
      this.#wait = { epoch: views.epoch, awaited: views.open, commandBytes: 0, freezeSeconds: 0 };
    const bytesMax = Math.min(KEPT_MAX.bytes, KEPT_MAX.shareOfSpareSpace * (spaceBytes - bytes));
    if (journalBytes + this.#wait.commandBytes > bytesMax) return false;
    return this.#wait.awaited.concat(this.#retries).some((view) => views.isOpen(view));
  }

  /** Makes checkpoints wait for the view of a retry, even if it is a later one, or a freeze is waiting. */
  include(view: ViewKey): void {
    this.#retries[view.slot] = view;
  }

  /** Counts a second that a freeze has waited for the checkpoint. */
  onFreezeWaiting(): void {
    if (this.#wait !== undefined && ++this.#wait.freezeSeconds >= FREEZE_WAIT_SECONDS_MAX) this.#wait.awaited = [];
  }

  onCommands(bytes: number): void {
    if (this.#wait !== undefined) this.#wait.commandBytes += bytes;
  }
}
