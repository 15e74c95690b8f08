/** The sums of the first numbers of a list, with changes and searches in logarithmic time (a Fenwick tree). */
export class PrefixSums {
  /** Slot `n` has the sum of the `n & -n` numbers that end with the nth. */
  readonly #tree: number[];

  constructor(numbers: readonly number[]) {
    const tree = [0, ...numbers];
    for (let slot = 1; slot < tree.length; slot++) {
      const parent = slot + (slot & -slot);
      if (parent < tree.length) tree[parent] = (tree[parent] as number) + (tree[slot] as number);
    }
    this.#tree = tree;
  }

  add(index: number, amount: number): void {
    const tree = this.#tree;
    for (let slot = index + 1; slot < tree.length; slot += slot & -slot) tree[slot] = (tree[slot] as number) + amount;
  }

  /** The sum of the first `count` numbers. */
  sumOf(count: number): number {
    let sum = 0;
    for (let slot = count; slot > 0; slot -= slot & -slot) sum += this.#tree[slot] as number;
    return sum;
  }

  /** How many of the first numbers add up to at most `sum`. */
  countWithin(sum: number): number {
    let [count, left] = [0, sum];
    for (let step = 1 << (31 - Math.clz32(this.#tree.length)); step > 0; step >>= 1) {
      const part = this.#tree[count + step] ?? Number.POSITIVE_INFINITY;
      if (part > left) continue;
      count += step;
      left -= part;
    }
    return count;
  }
}
