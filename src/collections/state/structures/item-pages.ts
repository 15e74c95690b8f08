const PAGE_BITS = 12;
const PAGE_ITEMS = 1 << PAGE_BITS;

/** Consecutive items. A deleted item leaves a hole. */
export interface Page<V> {
  readonly id: number;
  items: (V | undefined)[];
  /** The number of items, without holes. */
  size: number;
  /** `items` belongs to a capture too, so it must be copied before it changes. */
  isShared: boolean;
  previous: Page<V> | undefined;
  next: Page<V> | undefined;
  /**
   * Set when the page is merged or cleared, so that iterators can follow: its items are now in `page`, without holes,
   * from index `at`.
   */
  moved: { readonly page: Page<V>; readonly at: number } | undefined;
}

/**
 * Items in order of insertion, each addressed by a slot number. They are stored in small pages, so no change copies
 * more than a page, and a capture shares the pages instead of copying the items.
 */
export class ItemPages<V> {
  readonly #byId: (Page<V> | undefined)[] = [];
  readonly #freeIds: number[] = [];
  readonly #onMoved: (item: V, from: number, to: number) => void;
  #first: Page<V> = this.#createPage();
  #last: Page<V> = this.#first;

  /** @param onMoved - called when compaction gives an item a new slot */
  constructor(onMoved: (item: V, from: number, to: number) => void) {
    this.#onMoved = onMoved;
  }

  get first(): Page<V> {
    return this.#first;
  }

  at(slot: number): V {
    return (this.#byId[slot >> PAGE_BITS] as Page<V>).items[slot & (PAGE_ITEMS - 1)] as V;
  }

  /** @returns the item's slot */
  push(item: V): number {
    if (this.#last.items.length === PAGE_ITEMS) {
      const full = this.#last;
      // An array that grew by `push` has spare capacity.
      full.items = full.items.slice();
      const page = this.#createPage();
      this.#linkPages(full, page);
      this.#linkPages(page, undefined);
    }
    const page = this.#last;
    page.size++;
    return (page.id << PAGE_BITS) + writable(page).push(item) - 1;
  }

  replace(slot: number, item: V): void {
    writable(this.#byId[slot >> PAGE_BITS] as Page<V>)[slot & (PAGE_ITEMS - 1)] = item;
  }

  /** May move other items. */
  remove(slot: number): void {
    const page = this.#byId[slot >> PAGE_BITS] as Page<V>;
    writable(page)[slot & (PAGE_ITEMS - 1)] = undefined;
    page.size--;
    const { previous, next } = page;
    // Any two neighbors together hold more than a quarter of a page, which bounds the memory of holes.
    if (previous !== undefined && previous.size + page.size <= PAGE_ITEMS / 4) this.#mergePages(previous, page);
    else if (next !== undefined && page.size + next.size <= PAGE_ITEMS / 4) this.#mergePages(page, next);
  }

  clear(): void {
    const old = this.#byId.splice(0);
    this.#freeIds.length = 0;
    const page = this.#createPage();
    this.#first = page;
    this.#last = page;
    for (const one of old) {
      if (one === undefined) continue;
      one.items = [];
      one.moved = { page, at: 0 };
    }
  }

  /** The current items. Later changes do not show, and the result can be iterated repeatedly. */
  capture(): Iterable<V> {
    const pages: (readonly (V | undefined)[])[] = [];
    for (let page: Page<V> | undefined = this.#first; page !== undefined; page = page.next) {
      page.isShared = true;
      pages.push(page.items);
    }
    return { [Symbol.iterator]: () => withoutHoles(pages) };
  }

  #mergePages(left: Page<V>, right: Page<V>): void {
    const page = this.#createPage();
    this.#linkPages(left.previous, page);
    this.#linkPages(page, right.next);
    for (const old of [left, right]) {
      old.moved = { page, at: page.size };
      old.items.forEach((item, at) => {
        if (item === undefined) return;
        page.items.push(item);
        this.#onMoved(item, (old.id << PAGE_BITS) + at, (page.id << PAGE_BITS) + page.size++);
      });
      old.previous = undefined;
      old.next = undefined;
      this.#byId[old.id] = undefined;
      this.#freeIds.push(old.id);
    }
  }

  #createPage(): Page<V> {
    const id = this.#freeIds.pop() ?? this.#byId.length;
    const page = { id, items: [], size: 0, isShared: false, previous: undefined, next: undefined, moved: undefined };
    this.#byId[id] = page;
    return page;
  }

  #linkPages(left: Page<V> | undefined, right: Page<V> | undefined): void {
    if (left === undefined) this.#first = right as Page<V>;
    else left.next = right;
    if (right === undefined) this.#last = left as Page<V>;
    else right.previous = left;
  }
}

/**
 * Iterates from an index of a page. As with a `Map`, it visits items that are added meanwhile, and skips those that are
 * deleted.
 */
export function* itemsFrom<V>(page: Page<V>, at: number): Generator<V, void, void> {
  for (;;) {
    if (page.moved !== undefined) {
      at = page.moved.at + page.items.slice(0, at).filter((item) => item !== undefined).length;
      page = page.moved.page;
    } else if (at < page.items.length) {
      const item = page.items[at++];
      if (item !== undefined) yield item;
    } else if (page.next !== undefined) {
      page = page.next;
      at = 0;
    } else return;
  }
}

function writable<V>(page: Page<V>): (V | undefined)[] {
  if (page.isShared) {
    page.items = page.items.slice();
    page.isShared = false;
  }
  return page.items;
}

function* withoutHoles<V>(pages: readonly (readonly (V | undefined)[])[]): Generator<V, void, void> {
  for (const items of pages) for (const item of items) if (item !== undefined) yield item;
}
