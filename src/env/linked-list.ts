/** An item's place in a `LinkedList`. */
export interface ListNode<T> {
  readonly item: T;
  previous: ListNode<T> | undefined;
  next: ListNode<T> | undefined;
}

/**
 * Items in order of insertion, for calls in flight.
 *
 * A `Set` would keep its deleted items alive until a full collection (see `CallMap`), which costs a third of a small
 * write.
 */
export class LinkedList<T> {
  #first: ListNode<T> | undefined;
  #last: ListNode<T> | undefined;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get first(): T | undefined {
    return this.#first?.item;
  }

  /** @returns the argument for `remove` */
  push(item: T): ListNode<T> {
    const node: ListNode<T> = { item, previous: this.#last, next: undefined };
    if (this.#last === undefined) this.#first = node;
    else this.#last.next = node;
    this.#last = node;
    this.#size++;
    return node;
  }

  /** @returns false if the node was already removed */
  remove(node: ListNode<T>): boolean {
    const { previous, next } = node;
    if (previous === undefined && node !== this.#first) return false;
    if (previous === undefined) this.#first = next;
    else previous.next = next;
    if (next === undefined) this.#last = previous;
    else next.previous = previous;
    node.previous = undefined;
    node.next = undefined;
    this.#size--;
    return true;
  }

  shift(): T | undefined {
    const node = this.#first;
    if (node !== undefined) this.remove(node);
    return node?.item;
  }

  some(test: (item: T) => boolean): boolean {
    for (let node = this.#first; node !== undefined; node = node.next) if (test(node.item)) return true;
    return false;
  }

  toArray(): T[] {
    const items: T[] = [];
    for (let node = this.#first; node !== undefined; node = node.next) items.push(node.item);
    return items;
  }

  clear(): void {
    while (this.#first !== undefined) this.remove(this.#first);
  }
}
