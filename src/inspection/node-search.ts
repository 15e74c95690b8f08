import { checkBootstrap, isRendezvous, type OpenRendezvous, type Rendezvous } from "../discovery/index.ts";
import { type Env, type OneOrMore, realEnv, silentLogger, type Timer, withTimeout } from "../env/index.ts";
import { Identity, type PeerId, secretsOf, UniqueId } from "../identity/index.ts";
import { loadRealSearch, rendezvousOf, type Searcher } from "../rendezvous/index.ts";
import { tlsTransport } from "../transport/index.ts";

/** A search is repeated at most this often, like that of a node without neighbours. */
const AGAIN_MS = 5_000;

const NOTHING_FOUND = {
  mdns: "found no node on the local network: check the network's name and secret, and that its nodes have `mdns` in `bootstrap`",
  dht: "has no record of this network: check the network's name and secret, and that its nodes have `dht` in `bootstrap`",
} as const;

const NOTHING_REACHED = {
  mdns: "found only nodes that this host cannot reach: check their firewalls",
  dht: "lists only nodes that this host cannot reach: check their firewalls and `advertise`, or start a relay that all can reach. The record of a crashed node lasts up to 10 minutes",
} as const;

/**
 * A node that has announced itself. Anyone can replay a record from another address, so it must be dialed by its id.
 */
export interface AnnouncedNode {
  readonly id: PeerId;
  readonly address: string;
}

/** Why a search has found no node. `message` completes a sentence that starts with `source`. */
export interface EmptySearch {
  readonly source: string;
  readonly message: string;
}

export interface BootstrapSources {
  /** The items that are `host:port` or `<peer-id>@host:port`. */
  readonly addresses: readonly string[];
  readonly kinds: readonly ("mdns" | "dht")[];
}

/** @throws `bad-option` */
export function splitBootstrap(bootstrap: string | undefined): BootstrapSources {
  const items = checkBootstrap(bootstrap);
  const addresses = items.flatMap((item) => ("address" in item ? [item.text] : []));
  return { addresses, kinds: items.filter(isRendezvous).map(({ kind }) => kind) };
}

export interface NodeSearchOptions {
  readonly env: Env;
  /** As `bootstrap`. Its plain addresses are ignored. */
  readonly bootstrap: string;
  readonly open: OpenRendezvous;
  /** How long a command waits for a first node. */
  readonly timeoutMs: number;
}

/** Finds nodes through `mdns` and `dht` for a command. It announces nothing, so the command occupies no DHT slot. */
export class NodeSearch {
  readonly timeoutMs: number;
  readonly #env: Env;
  readonly #searches: readonly { readonly kind: "mdns" | "dht"; readonly text: string; readonly search: Rendezvous }[];
  readonly #watchers = new Set<() => void>();
  #checkedUs: number;
  #closing: Promise<unknown> | undefined;

  /** @throws `bad-option` */
  constructor({ env, bootstrap, open, timeoutMs }: NodeSearchOptions) {
    this.timeoutMs = timeoutMs;
    this.#env = env;
    this.#checkedUs = env.clock.monotonicUs();
    this.#searches = checkBootstrap(bootstrap)
      .filter(isRendezvous)
      .map((item) => ({ kind: item.kind, text: item.text, search: open(item, () => this.#notifyWatchers()) }));
  }

  get found(): readonly AnnouncedNode[] {
    const all = this.#searches.flatMap(({ search }) => search.found);
    return all.flatMap(({ id, address }) => (id === undefined ? [] : [{ id, address }]));
  }

  /** Whether further waiting is unlikely to find more nodes. */
  get isOver(): boolean {
    if (this.#closing !== undefined) return true;
    return this.#searches.every(({ search }) => search.isSettled || search.problem !== undefined);
  }

  get empty(): readonly EmptySearch[] {
    return this.#searches
      .filter(({ search }) => search.found.length === 0)
      .map(({ kind, text: source, search: { problem, isSettled } }) => {
        if (problem !== undefined) return { source, message: `cannot be searched: ${problem}` };
        if (isSettled || kind === "mdns") return { source, message: NOTHING_FOUND[kind] };
        return { source, message: "did not answer in time: check that UDP is allowed, or raise `--timeout`" };
      });
  }

  /** The advice for each search that has found nodes, in case none of them answers. */
  get unreached(): readonly EmptySearch[] {
    return this.#searches
      .filter(({ search }) => search.found.length > 0)
      .map(({ kind, text: source }) => ({ source, message: NOTHING_REACHED[kind] }));
  }

  /** Searches again, unless the last search was recent. */
  searchAgain(): void {
    const nowUs = this.#env.clock.monotonicUs();
    if (nowUs - this.#checkedUs >= AGAIN_MS * 1_000) this.#refreshSearches();
  }

  /** Keeps searching, and calls `onChange` after each change, until the returned function is called. */
  watch(onChange: () => void): () => void {
    let timer: Timer;
    const later = (): void => {
      timer = this.#env.after(AGAIN_MS, () => {
        this.#refreshSearches();
        later();
      });
    };
    later();
    this.searchAgain();
    this.#watchers.add(onChange);
    return () => {
      timer.cancel();
      this.#watchers.delete(onChange);
    };
  }

  /** Idempotent. */
  async close(): Promise<void> {
    this.#closing ??= Promise.all(this.#searches.map(({ search }) => search.close()));
    this.#notifyWatchers();
    await this.#closing;
  }

  #refreshSearches(): void {
    if (this.#closing !== undefined) return;
    this.#checkedUs = this.#env.clock.monotonicUs();
    for (const { search } of this.#searches) {
      search.refresh();
      search.look();
    }
  }

  #notifyWatchers(): void {
    for (const watcher of [...this.#watchers]) watcher();
  }
}

export interface SearchTarget extends Pick<NodeSearchOptions, "bootstrap" | "timeoutMs"> {
  /** The name of the network, as in `Network.create`. */
  readonly network: string;
  readonly secret: OneOrMore<string> | undefined;
  readonly onBug: Searcher["onBug"];
}

/**
 * Starts a search on the real network.
 *
 * @throws `bad-option` for a malformed secret or address
 */
export function openSearch({ network, secret, bootstrap, timeoutMs, onBug }: SearchTarget): NodeSearch {
  const env = realEnv();
  const secrets = secretsOf(secret);
  // This transport only resolves the names of DHT routers, and opens no socket.
  const transport = tlsTransport({ env, identity: Identity.fromSeed(env.random.bytes(32)), listen: "127.0.0.1:0" });
  const searcher: Searcher = {
    ...{ env, logger: silentLogger, network: UniqueId.from(network), onBug },
    secrets: () => secrets,
    announcement: () => undefined,
    resolve: (address, within) => withTimeout(env, within, (signal) => transport.resolve(address, signal)),
  };
  return new NodeSearch({ env, bootstrap, timeoutMs, open: rendezvousOf(searcher, loadRealSearch) });
}
