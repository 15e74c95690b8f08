import type { Env } from "../../env/index.ts";
import type { StorageFactory } from "../types.ts";

/** The range of a sync's duration, in microseconds, both ends included. */
export interface SyncDelay {
  readonly fromUs: number;
  readonly toUs: number;
}

/** The usual duration of a sync. */
export const USUAL_SYNC_DELAY: SyncDelay = { fromUs: 100, toUs: 3_000 };
/** The usual duration of a read from memory. */
export const USUAL_READ_DELAY: SyncDelay = { fromUs: 10, toUs: 200 };

/** The losses of simulated crashes. */
export interface CrashEffect {
  /** Changes, or parts of them, that were requested but lost. */
  readonly lost: number;
  /** Files that have only a part of one write. */
  readonly torn: number;
}

/** The disk of one node in the simulator. It survives the node's crashes. Its owner decides which faults it has. */
export interface NodeDisk {
  /**
   * The secret of the node's identity. It is stored on the disk, so a node that loses its disk becomes a different
   * peer.
   */
  readonly identitySeed: Uint8Array;
  /** Calls that reached the disk so far. */
  readonly steps: number;
  /** Changes that were called and are not durable yet. */
  readonly changesUnderWay: number;
  /** True if a call has failed since the node's last start. */
  readonly hasFailed: boolean;
  /** Bits that decayed. At most as many stores are damaged. */
  readonly decays: number;
  /** Opens the stores for one process of the node. */
  storage(env: Env): StorageFactory;
  /** Sets the duration of later syncs. Without an argument it is 0.1 to 3 ms again. */
  setSyncDelay(delay?: SyncDelay): void;
  /** Makes all later syncs hang until `unstick`. */
  stick(): void;
  /**
   * Lets the disk respond again.
   *
   * @returns how many syncs were hanging
   */
  unstick(): number;
  /**
   * Limits file growth to this many bytes. Without an argument, removes the limit. Terms and votes have reserved space.
   */
  setRoom(bytes?: number): void;
  /** Makes the call after `steps` more successful ones fail with EIO. */
  failAfter(steps: number): void;
  /** Crashes the node. Changes that are not durable may be lost. */
  crash(): void;
  /** Returns the losses of all crashes since the last call. */
  takeEffects(): CrashEffect;
}

/** Holds the syncs of a simulated disk while it is stuck. */
export class StuckSyncs {
  #held: (() => void)[] | undefined;

  stick(): void {
    this.#held ??= [];
  }

  /**
   * Starts the syncs that were held.
   *
   * @returns their number
   */
  unstick(): number {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const start of held) start();
    return held.length;
  }

  /** Starts a sync now, or at `unstick`. */
  run(start: () => void): void {
    if (this.#held === undefined) start();
    else this.#held.push(start);
  }
}
