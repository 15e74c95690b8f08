import type { FoundAddress, Rendezvous, RendezvousItem } from "../discovery/index.ts";
import { isError, queueMicrotask } from "../env/index.ts";
import { UniqueId } from "../identity/index.ts";
import type { RendezvousHost, Search, Searcher, SearchOptions, StartSearch } from "./types.ts";

/** A node searches under this many of its secrets. A rotation needs two. */
const SECRETS_MAX = 4;

/** The code of one kind of search, and the host that it runs on. */
export interface SearchCode extends RendezvousHost {
  readonly start: StartSearch;
}

/** The search under one secret. It is undefined until the code is loaded and the key derived. */
interface Slot {
  search: Search | undefined;
  failure: string | undefined;
}

/** The key of a network and a secret. Without a secret, it depends only on the network's name. */
export function keyOf({ stretch }: RendezvousHost, network: UniqueId, secret: string): Promise<Uint8Array> {
  return stretch(secret, Buffer.concat([Buffer.from("mosaik/rendezvous/1"), UniqueId.toBytes(network)]));
}

/** Runs one search for each of the node's secrets, so that nodes find each other during a rotation. */
export class SearchPerSecret implements Rendezvous {
  readonly #item: RendezvousItem;
  readonly #searcher: Searcher;
  readonly #load: () => Promise<SearchCode>;
  readonly #onChange: () => void;
  readonly #slots = new Map<string, Slot>();
  readonly #closing = new Map<Search, Promise<void>>();
  readonly #isUnreachable: SearchOptions["isUnreachable"];
  #isClosed = false;

  constructor(
    item: RendezvousItem,
    searcher: Searcher,
    load: () => Promise<SearchCode>,
    onChange: () => void,
    isUnreachable?: SearchOptions["isUnreachable"],
  ) {
    this.#isUnreachable = isUnreachable;
    this.#item = item;
    this.#searcher = searcher;
    this.#load = load;
    this.#onChange = onChange;
    this.refresh();
  }

  get found(): readonly FoundAddress[] {
    return [...this.#slots.values()].flatMap(({ search }) => search?.found ?? []);
  }

  get isSettled(): boolean {
    return [...this.#slots.values()].every(({ search }) => search?.isSettled === true);
  }

  get problem(): string | undefined {
    return [...this.#slots.values()].map(({ search, failure }) => failure ?? search?.problem).find(Boolean);
  }

  look(): void {
    for (const { search } of this.#slots.values()) search?.look();
  }

  refresh(): void {
    if (this.#isClosed) return;
    const texts = this.#searcher.secrets().map((secret) => secret.reveal());
    const wanted = texts.length === 0 ? [""] : [...new Set(texts)].slice(0, SECRETS_MAX);
    // The addresses that were found under a removed secret must not be dialed any longer.
    if ([...this.#slots.keys()].some((secret) => !wanted.includes(secret))) {
      queueMicrotask(() => {
        if (!this.#isClosed) this.#onChange();
      });
    }
    for (const [secret, { search, failure }] of this.#slots) {
      if (wanted.includes(secret) && failure === undefined) search?.refresh();
      else this.#stopSearch(secret);
    }
    for (const secret of wanted) if (!this.#slots.has(secret)) void this.#startSearch(secret);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    for (const search of this.#closing.keys()) if (search.retire !== undefined) void search.close();
    for (const secret of this.#slots.keys()) this.#stopSearch(secret);
    await Promise.all(this.#closing.values());
  }

  async #startSearch(secret: string): Promise<void> {
    const slot: Slot = { search: undefined, failure: undefined };
    this.#slots.set(secret, slot);
    const onChange = (): void => {
      if (this.#slots.get(secret) === slot) this.#onChange();
    };
    try {
      const code = await this.#load();
      const key = await keyOf(code, this.#searcher.network, secret);
      if (this.#slots.get(secret) !== slot) return;
      slot.search = code.start({
        ...this.#searcher,
        item: this.#item,
        datagrams: code.datagrams,
        key,
        onChange,
        owner: this.#searcher,
        isUnreachable: this.#isUnreachable,
      });
    } catch (cause) {
      slot.failure = `the search did not start (${isError(cause) ? cause.message : "unknown error"})`;
      onChange();
    }
  }

  #stopSearch(secret: string): void {
    const search = this.#slots.get(secret)?.search;
    this.#slots.delete(secret);
    if (search === undefined) return;
    const closing = this.#isClosed || search.retire === undefined ? search.close() : search.retire();
    this.#closing.set(search, closing);
    void closing.then(() => this.#closing.delete(search));
  }
}
