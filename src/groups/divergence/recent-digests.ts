import type { Digest } from "../peers/frame-codecs.ts";

/** Maximum digests kept: more than a member computes in several seconds. */
const DIGESTS_KEPT = 2_048;

/** The latest digests of one replica, in log order. */
export class RecentDigests<D extends Digest = Digest> {
  #digests: D[] = [];
  /** The number of digests that were ever added. */
  #count = 0;

  get count(): number {
    return this.#count;
  }

  add(digest: D): void {
    this.#digests.push(digest);
    this.#count++;
    if (this.#digests.length < 2 * DIGESTS_KEPT) return;
    // The latest state digest is kept, because other members may need much longer for theirs.
    const state = this.#digests.findLast(({ isState }) => isState);
    this.#digests = this.#digests.slice(-DIGESTS_KEPT);
    if (state !== undefined && !this.#digests.includes(state)) this.#digests.unshift(state);
  }

  /** The digests added after the first `count`, if they are still kept. */
  after(count: number): readonly D[] {
    const added = this.#count - count;
    return added <= 0 ? [] : this.#digests.slice(-added);
  }

  at({ position, isState }: Pick<Digest, "position" | "isState">): D | undefined {
    let from = 0;
    let to = this.#digests.length;
    while (from < to) {
      const middle = (from + to) >>> 1;
      if ((this.#digests[middle] as D).position < position) from = middle + 1;
      else to = middle;
    }
    for (; this.#digests[from]?.position === position; from++)
      if (this.#digests[from]?.isState === isState) return this.#digests[from];
    return undefined;
  }

  /** True if no digest of this position or an earlier one will be added any more. */
  isPast({ position, isState }: Pick<Digest, "position" | "isState">): boolean {
    const last = this.#digests.at(-1);
    return last !== undefined && (last.position > position || (last.position === position && !isState));
  }

  clear(): void {
    this.#digests = [];
  }
}
