/** Makes a checkpoint wait for the read views that were open when it became due. If it also waited for later ones, overlapping reads would starve it. */
import type { FileGauges } from "./messages.ts";
import type { ReadViews, ViewKey } from "./read-views.ts";

/** For the journal, and for the log that waits for the next snapshot. */
const KEPT_MAX = { bytes: 256 * 1_024 * 1_024, shareOfSpareSpace: 1 / 4 } as const;

export class CheckpointDelay {
  readonly #views: ReadViews;
  /** The latest wait. Its checkpoint ends the epoch. */
  #wait: { readonly epoch: number; awaited: ViewKey[]; commandBytes: number } | undefined;

  constructor(views: ReadViews) {
    this.#views = views;
  }

  /** Starts or continues the wait of a checkpoint that is due. @returns false once the checkpoint should run */
  postpone({ bytes, journalBytes, spaceBytes = Number.POSITIVE_INFINITY }: FileGauges): boolean {
    if (journalBytes === 0) return false;
    const views = this.#views;
    if (this.#wait?.epoch !== views.epoch) this.#wait = { epoch: views.epoch, awaited: views.open, commandBytes: 0 };
    const bytesMax = Math.min(KEPT_MAX.bytes, KEPT_MAX.shareOfSpareSpace * (spaceBytes - bytes));
    if (journalBytes + this.#wait.commandBytes > bytesMax) return false;
    return this.#wait.awaited.some((view) => views.isOpen(view));
  }

  /** Makes a waiting checkpoint wait for this later view too. */
  include(view: ViewKey): void {
    if (this.#wait === undefined) return;
    this.#wait.awaited = [...this.#wait.awaited.filter(({ slot }) => slot !== view.slot), view];
  }

  onCommands(bytes: number): void {
    if (this.#wait !== undefined) this.#wait.commandBytes += bytes;
  }
}
