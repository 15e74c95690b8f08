import { LIMITS, MosaikError, mosaikError } from "../../env/index.ts";
import { type CollectionDefinition, defineCollection } from "../definition.ts";
import { checkKey } from "../keys.ts";
import type { Access, Request } from "../member/access-types.ts";
import type { Reservation } from "../member/cache-headroom.ts";
import { asBoolean, ENVELOPE_BYTES, encodedBytesMax } from "../member/write-helpers.ts";
import { lifetimeOf } from "../options.ts";
import { writeMethods } from "../read-only.ts";
import {
  type CachePut,
  clearKeys,
  deleteKey,
  entryBytes,
  KIND,
  LIFETIME_MS_MAX,
  type Operation,
  type Put,
  putKey,
} from "../state/index.ts";
import { Values } from "../values.ts";
import { CacheWriteQueue, type ItemOutcome } from "./cache-write-queue.ts";

export interface CacheItem {
  readonly key: string;
  readonly value: unknown;
  readonly ttlMs: number | undefined;
}

/** Writes to a map, in the order of the calls, and leaves a quarter of the group's memory free. Read through `defineMap`. */
export interface CacheWriter {
  /** Lifetimes follow the wall clock once the group supports `expiresAt`. With a budget, an item that has no room removes its key's old value. */
  put(items: readonly CacheItem[], timeoutMs: number | undefined): Promise<ItemOutcome[]>;
  delete(keys: readonly string[], timeoutMs: number | undefined): Promise<ItemOutcome[]>;
  clear(timeoutMs: number | undefined): Promise<void>;
}

/** For the Keyv adapter. @param budgetBytes - see `CachePut` */
export function cacheWriterOf(name: string, budgetBytes: number): CollectionDefinition<CacheWriter> {
  return defineCollection(name, {
    kind: KIND.map,
    writes: writeMethods<CacheWriter>({ clear: true }),
    view: (access): CacheWriter => new Writer(access, name, budgetBytes),
  });
}

/** One for each member. */
const QUEUES = new WeakMap<object, CacheWriteQueue>();
/** The memory of an entry exceeds its encoded size by less than this. */
const OVERHEAD_BYTES = 210;

class Writer implements CacheWriter {
  readonly #access: Access;
  readonly #name: string;
  readonly #budgetBytes: number;
  readonly #values: Values<unknown, unknown>;
  readonly #queue: CacheWriteQueue;

  constructor(access: Access, name: string, budgetBytes: number) {
    this.#access = access;
    this.#name = name;
    this.#budgetBytes = budgetBytes;
    this.#values = new Values(name, undefined, undefined);
    const { owner, env, headroom } = access;
    this.#queue = QUEUES.get(owner) ?? new CacheWriteQueue(env, () => headroom.inFlightBytesMax);
    QUEUES.set(owner, this.#queue);
  }

  async put(items: readonly CacheItem[], timeoutMs: number | undefined): Promise<ItemOutcome[]> {
    const wallMs = this.#access.env.clock.wallMs();
    const puts: Put[] = [];
    const tooLarge = new Set<string>();
    const failures = items.map((item): ItemOutcome | undefined => {
      try {
        puts.push(this.#encodePut(item));
        tooLarge.delete(item.key);
        return undefined;
      } catch (reason) {
        if (this.#budgetBytes > 0 && MosaikError.is(reason, "too-large")) tooLarge.add(item.key);
        return { status: "rejected", reason };
      }
    });
    const [outcomes] = await Promise.all([
      this.#queue.add(puts.map(sizeOf), timeoutMs, this.#access, async (from, to, leftMs) => {
        const [outcome] = await Promise.allSettled([this.#sendPuts(puts.slice(from, to), wallMs, leftMs)]);
        return Array(to - from).fill(outcome);
      }),
      tooLarge.size > 0 && this.delete([...tooLarge], timeoutMs).catch(() => {}),
    ]);
    let at = 0;
    return failures.map((failure) => failure ?? (outcomes[at++] as ItemOutcome));
  }

  async delete(keys: readonly string[], timeoutMs: number | undefined): Promise<ItemOutcome[]> {
    return this.#sendEach(
      keys.map((key) => deleteKey(KIND.map, this.#name, checkKey(key))),
      timeoutMs,
    );
  }

  async clear(timeoutMs: number | undefined): Promise<void> {
    const [outcome] = await this.#sendEach([clearKeys(KIND.map, this.#name)], timeoutMs);
    if (outcome?.status === "rejected") throw outcome.reason;
  }

  /** One command for each, because a command has only one answer. */
  #sendEach(operations: readonly Operation[], timeoutMs: number | undefined): Promise<ItemOutcome[]> {
    return this.#queue.add(operations.map(encodedBytesMax), timeoutMs, this.#access, (from, to, leftMs) => {
      const send = async (one: Operation): Promise<boolean> =>
        (await this.#access.write(() => ({ operations: [one], resultOf: asBoolean }), { timeoutMs: leftMs })).result;
      return Promise.allSettled(operations.slice(from, to).map(send));
    });
  }

  #encodePut({ key, value, ttlMs }: CacheItem): Put {
    const put = putKey(KIND.map, this.#name, checkKey(key), this.#values.encode(value), lifetimeOf({ ttlMs }));
    const bytesMax = Math.min(this.#budgetBytes || Number.POSITIVE_INFINITY, LIMITS.commandBytesMax);
    let bytes = this.#budgetBytes === bytesMax ? entryBytes(put, 2) : put.value.length;
    // A cache must find out here that the command is too large, so that `put` removes the old value.
    const commandBytes = this.#budgetBytes > 0 ? encodedBytesMax(put) + ENVELOPE_BYTES : 0;
    if (commandBytes > LIMITS.commandBytesMax) bytes = commandBytes;
    if (bytes <= bytesMax) return put;
    const text = `an entry of \`${this.#name}\` may take at most ${bytesMax} bytes, got ${bytes}: store a smaller value`;
    throw mosaikError("too-large", text, {
      outcome: "not-applied",
      details: { bytesMax },
      hidden: { rejected: [value] },
    });
  }

  async #sendPuts(puts: readonly Put[], wallMs: number, timeoutMs: number | undefined): Promise<true> {
    const { headroom } = this.#access;
    let reservation: Reservation | undefined;
    const request = (): Request<true> => {
      reservation?.release();
      reservation = undefined;
      if (headroom.isNeeded) reservation = headroom.reserve(this.#name, puts, this.#budgetBytes);
      const operations = reservation?.operations ?? puts.map((put) => this.#toVersion2Put(put, wallMs));
      return { operations, resultOf: () => true, needsVersion: true };
    };
    try {
      await this.#access.write(request, { timeoutMs });
      if (reservation?.refusal !== undefined) throw reservation.refusal;
      return true;
    } catch (error) {
      if (MosaikError.is(error, "group-full")) headroom.recordRefusal();
      throw error;
    } finally {
      reservation?.release();
    }
  }

  #toVersion2Put({ kind, collection, key, value, lifetime: given }: Put, wallMs: number): CachePut {
    const hasTtl = typeof given === "object" && "ttlMs" in given;
    const lifetime = hasTtl ? { expiresAt: Math.min(Math.ceil(wallMs + given.ttlMs), LIFETIME_MS_MAX) } : given;
    return { code: 6, kind, collection, key, value, lifetime, budgetBytes: this.#budgetBytes };
  }
}

function sizeOf(put: Put): number {
  return encodedBytesMax(put) + OVERHEAD_BYTES;
}
