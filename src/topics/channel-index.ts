/** One channel, or all channels that start with `name`. */
export interface Selector {
  readonly name: string;
  readonly isPrefix: boolean;
}

/**
 * Finds the selectors that match a channel, with one lookup for the channel and one for each distinct length of the
 * prefixes.
 */
export class ChannelIndex<T extends Selector> {
  readonly #channels = new Map<string, T>();
  readonly #prefixesByLength = new Map<number, Map<string, T>>();

  get({ name, isPrefix }: Selector): T | undefined {
    return (isPrefix ? this.#prefixesByLength.get(name.length) : this.#channels)?.get(name);
  }

  add(item: T): void {
    const { name, isPrefix } = item;
    if (!isPrefix) return void this.#channels.set(name, item);
    const prefixes = this.#prefixesByLength.get(name.length) ?? new Map<string, T>();
    this.#prefixesByLength.set(name.length, prefixes.set(name, item));
  }

  delete({ name, isPrefix }: Selector): void {
    const items = isPrefix ? this.#prefixesByLength.get(name.length) : this.#channels;
    items?.delete(name);
    if (isPrefix && items?.size === 0) this.#prefixesByLength.delete(name.length);
  }

  matching(channel: string): readonly T[] {
    const exact = this.#channels.get(channel);
    const matches = exact === undefined ? [] : [exact];
    for (const [length, prefixes] of this.#prefixesByLength) {
      const item = prefixes.get(channel.slice(0, length));
      if (item !== undefined) matches.push(item);
    }
    return matches;
  }
}
