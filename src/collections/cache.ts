import { LIMITS, mosaikError } from "../env/index.ts";
import type { Deadline } from "../groups/index.ts";
import { type CollectionDefinition, defineCollection } from "./definition.ts";
import { checkKey } from "./keys.ts";
import type { Access, Request } from "./member/access.ts";
import type { Reservation } from "./member/headroom.ts";
import { lifetimeOf } from "./options.ts";
import { writeMethods } from "./read-only.ts";
import { BATCH_BYTES_MAX } from "./send-many.ts";
import { type CachePut, entryBytes, KIND, LIFETIME_MS_MAX, type Put, putKey } from "./state/index.ts";
import { Values } from "./values.ts";
import { encodedBytesMax } from "./writes.ts";

export interface CacheItem {
  readonly key: string;
  readonly value: unknown;
  readonly ttlMs: number | undefined;
}

/** Writes to a map, and leaves a quarter of the group's memory free. Read and delete through `defineMap`. */
export interface CacheWriter {
  /**
   * Sends all items immediately, in as few commands as possible. Lifetimes follow the wall clock once the group supports `expiresAt`.
   *
   * @returns a promise for each item, which resolves with `true` once it is stored
   */
  put(items: readonly CacheItem[], options: Deadline): Promise<true>[];
}

/** For the Keyv adapter. @param budgetBytes - see `CachePut` */
export function cacheWriterOf(name: string, budgetBytes: number): CollectionDefinition<CacheWriter> {
  return defineCollection(name, {
    kind: KIND.map,
    writes: writeMethods<CacheWriter>({}),
    view: (access): CacheWriter => new Writer(access, name, budgetBytes),
  });
}

interface Batch {
  readonly puts: Put[];
  bytes: number;
}

class Writer implements CacheWriter {
  readonly #access: Access;
  readonly #name: string;
  readonly #budgetBytes: number;
  readonly #values: Values<unknown, unknown>;

  constructor(access: Access, name: string, budgetBytes: number) {
    this.#access = access;
    this.#name = name;
    this.#budgetBytes = budgetBytes;
    this.#values = new Values(name, undefined, undefined);
  }

  put(items: readonly CacheItem[], options: Deadline): Promise<true>[] {
    let batch: Batch | undefined;
    const places = items.map((item): Batch | { readonly error: unknown } => {
      try {
        const put = this.#encode(item);
        const bytes = encodedBytesMax(put);
        if (batch === undefined || batch.bytes + bytes > BATCH_BYTES_MAX) batch = { puts: [], bytes: 0 };
        batch.puts.push(put);
        batch.bytes += bytes;
        return batch;
      } catch (error) {
        return { error };
      }
    });
    const sent = new Map<Batch, Promise<true>>();
    return places.map((place) => {
      if ("error" in place) return Promise.reject(place.error);
      const written = sent.get(place) ?? this.#send(place.puts, options);
      sent.set(place, written);
      return written;
    });
  }

  #encode({ key, value, ttlMs }: CacheItem): Put {
    const put = putKey(KIND.map, this.#name, checkKey(key), this.#values.encode(value), lifetimeOf({ ttlMs }));
    const bytesMax = Math.min(this.#budgetBytes || Number.POSITIVE_INFINITY, LIMITS.commandBytesMax);
    const bytes = this.#budgetBytes === bytesMax ? entryBytes(put, 2) : put.value.length;
    if (bytes <= bytesMax) return put;
    const text = `an entry of \`${this.#name}\` may take at most ${bytesMax} bytes, got ${bytes}: store a smaller value`;
    throw mosaikError("too-large", text, {
      outcome: "not-applied",
      details: { bytesMax },
      hidden: { rejected: [value] },
    });
  }

  async #send(puts: readonly Put[], options: Deadline): Promise<true> {
    const { headroom, env } = this.#access;
    const wallMs = env.clock.wallMs();
    let reservation: Reservation | undefined;
    const request = (): Request<true> => {
      reservation?.release();
      reservation = undefined;
      if (headroom.isNeeded) reservation = headroom.reserve(this.#name, puts, this.#budgetBytes);
      const operations = reservation?.operations ?? puts.map((put) => this.#inVersion2(put, wallMs));
      return { operations, resultOf: () => true, needsVersion: true };
    };
    try {
      return (await this.#access.write(request, options)).result;
    } finally {
      reservation?.release();
    }
  }

  #inVersion2({ kind, collection, key, value, lifetime: given }: Put, wallMs: number): CachePut {
    const hasTtl = typeof given === "object" && "ttlMs" in given;
    const lifetime = hasTtl ? { expiresAt: Math.min(Math.ceil(wallMs + given.ttlMs), LIFETIME_MS_MAX) } : given;
    return { code: 6, kind, collection, key, value, lifetime, budgetBytes: this.#budgetBytes };
  }
}
