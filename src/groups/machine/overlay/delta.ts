/**
 * The changes that a trial run made to a record, map or set (the base), which itself is not modified. An entry keeps
 * its position when its value changes, and moves to the end if it is deleted and set again.
 */
export class Delta<Key> {
  /** New values, both of entries of the base and of added ones. */
  readonly values = new Map<Key, unknown>();
  /** Keys of the base whose entries were deleted. */
  readonly removed = new Set<Key>();
  /** Added keys, in their order. They come after those of the base. */
  readonly added = new Set<Key>();

  /** @param isOfBase - the base has an entry with this key, which was not deleted */
  set(key: Key, value: unknown, isOfBase: boolean): void {
    this.values.set(key, value);
    if (!isOfBase) this.added.add(key);
  }

  delete(key: Key, isOfBase: boolean): void {
    this.values.delete(key);
    this.added.delete(key);
    if (isOfBase) this.removed.add(key);
  }
}
