import type { Rendezvous, RendezvousItem } from "../discovery/index.ts";
import type { Env, Logger } from "../env/index.ts";
import type { PeerId, Secret, UniqueId } from "../identity/index.ts";
import type { Address, Datagrams } from "../transport/index.ts";

/** What this node announces. */
export interface Announcement {
  readonly id: PeerId;
  /** The addresses in its catalog entry. */
  readonly addresses: readonly Address[];
  /** The addresses on which it listens. They differ from `addresses` if `advertise` is set. */
  readonly localAddresses: readonly Address[];
  readonly isRelay: boolean;
}

/** The node or command that searches. */
export interface Searcher {
  readonly env: Env;
  readonly logger: Logger;
  readonly network: UniqueId;
  secrets(): readonly Secret[];
  /** Undefined for a command that only reads. */
  announcement(): Announcement | undefined;
  /** As `Endpoint.resolve`. */
  resolve(address: Address, within: { signal: AbortSignal; timeoutMs: number }): Promise<readonly Address[]>;
  /** Called with an error that indicates a bug in mosaik. */
  onBug(cause: unknown): void;
}

/** UDP, and what `interfaces` has left out. */
export interface HostDatagrams extends Datagrams {
  /** The names of the LAN interfaces that have only IPv6 addresses. */
  ipv6Interfaces?(): readonly string[];
  /** Why the system did not list its interfaces the last time. */
  listingError?(): string | undefined;
}

/** The parts of the host that the simulator replaces. */
export interface RendezvousHost {
  readonly datagrams: HostDatagrams;
  /** Derives 32 bytes slowly, because outsiders see values that depend on them and can guess secrets offline. */
  stretch(secret: string, salt: Uint8Array): Promise<Uint8Array>;
}

/** The options of a search under one secret. */
export interface SearchOptions extends Omit<Searcher, "secrets"> {
  readonly item: RendezvousItem;
  readonly datagrams: HostDatagrams;
  /** 32 bytes that only the nodes with this network name and secret know. */
  readonly key: Uint8Array;
  /** Searches with the same owner share one traffic budget. */
  readonly owner?: object;
  /** See `OpenRendezvous`. */
  onChange(): void;
  readonly isUnreachable?: ((peer: PeerId) => boolean) | undefined;
}

export interface Search extends Rendezvous {
  /** Like `close`, but without its time limit, for a node that keeps running. `close` cuts it short. */
  retire?(): Promise<void>;
}

export type StartSearch = (options: SearchOptions) => Search;
