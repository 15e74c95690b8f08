import { Buffer } from "node:buffer";
import { type Env, LIMITS } from "../../env/index.ts";
import type { PeerId, UniqueId } from "../../identity/index.ts";
import { checkDeparture, decodeSignedEntry, peekEntry } from "./entry.ts";
import type { Departure, SignedEntry } from "./types.ts";

/** The key of the cache that all nodes outside a simulation share. */
const PROCESS = {};
const verifiedEntries = new WeakMap<object, SignatureCache>();

/** The cache that the nodes of this process share. Each simulated world has its own. */
export function signatureCacheOf({ world = PROCESS }: Env): SignatureCache {
  const found = verifiedEntries.get(world) ?? new SignatureCache();
  verifiedEntries.set(world, found);
  return found;
}

/**
 * A cache of verified signatures: the newest entry and departure of each peer. The nodes of one process verify each of
 * them once, and share one copy.
 *
 * Only bytes that equal verified ones skip the verification, so the result is the same as without the cache.
 */
export class SignatureCache {
  /** The least recently verified entry comes first, and is dropped first. */
  readonly #entries = new Map<PeerId, SignedEntry>();
  readonly #departures = new Map<PeerId, Departure>();

  /**
   * As `decodeSignedEntry`.
   *
   * @throws DecodeError
   */
  entry(bytes: Uint8Array, signature: Uint8Array, network: UniqueId): SignedEntry {
    const known = this.#entries.get(peekEntry(bytes).id);
    if (known?.entry.network === network && isEqual(known.signature, signature) && isEqual(known.bytes, bytes)) {
      return known;
    }
    const signed = decodeSignedEntry(bytes, signature, network);
    keep(this.#entries, signed.entry.id, signed);
    return signed;
  }

  /**
   * As `checkDeparture`.
   *
   * @throws DecodeError
   */
  departure(departure: Departure): Departure {
    const { id, network, startMs, signature } = departure;
    const known = this.#departures.get(id);
    if (known?.network === network && known.startMs === startMs && isEqual(known.signature, signature)) return known;
    const proven = checkDeparture(departure);
    keep(this.#departures, id, proven);
    this.#entries.delete(id);
    return proven;
  }
}

function keep<T>(proven: Map<PeerId, T>, id: PeerId, value: T): void {
  proven.delete(id);
  proven.set(id, value);
  if (proven.size <= LIMITS.provenEntriesMax) return;
  const [oldest] = proven.keys();
  if (oldest !== undefined) proven.delete(oldest);
}

const isEqual = (a: Uint8Array, b: Uint8Array): boolean => Buffer.compare(a, b) === 0;
