// A large key-value state with a custom sync. Keys are spread over ranges by their hash. A member that is behind compares the hash of each range with the
// provider's, and then fetches only the entries that it lacks.
import { hash } from "node:crypto";
import { defineMachine } from "mosaik";

const RANGES = 8_192;
/** Each request covers this many ranges, so that it is small and neither side blocks its event loop. */
const BATCH = 64;
const HASH_BYTES = 8;

type Entry = readonly [key: string, value: string];
type Range = Map<string, string>;

export const Catalog = defineMachine("catalog", {
  state: (): Range[] => Array.from({ length: RANGES }, () => new Map()),
  commands: {
    /** Sets entries. A `null` value deletes the key. */
    write: (ranges, entries: readonly (readonly [key: string, value: string | null])[]) => {
      for (const [key, value] of entries) {
        const range = ranges[rangeOf(key)] as Range;
        if (value === null) range.delete(key);
        else range.set(key, value);
      }
    },
  },
  queries: {
    get: (ranges, key: string) => ranges[rangeOf(key)]?.get(key),
    size: (ranges) => ranges.reduce((sum, range) => sum + range.size, 0),
  },
  *snapshot(ranges) {
    for (const range of ranges) yield [...range];
  },
  restore: (chunks) => Array.from(chunks, (entries) => new Map(entries)),

  sync: {
    provider: (ranges) => ({
      /** Takes the hashes of consecutive ranges, and returns the numbers of those that differ. */
      compare: ({ first, hashes }: { first: number; hashes: Uint8Array }) =>
        split(hashes).flatMap((theirs, i) => (theirs === hashOf([...(ranges[first + i] ?? [])]) ? [] : [first + i])),
      /** Takes the hashes of the entries of some ranges, and returns those ranges. An entry that the caller has is replaced by its index there. */
      fetch: (wanted: readonly { at: number; hashes: Uint8Array }[]) =>
        wanted.map(({ at, hashes }) => {
          const known = new Map(split(hashes).map((theirs, index) => [theirs, index]));
          return Array.from(ranges[at] ?? [], (entry): Entry | number => known.get(hashOf(entry)) ?? entry);
        }),
    }),

    async session(ranges, { ask, decline }) {
      if (ranges.every((range) => range.size === 0)) return decline();
      const entriesAt = (at: number): Entry[] => [...(ranges[at] ?? [])];
      for (let first = 0; first < RANGES; first += BATCH) {
        const hashes = join(ranges.slice(first, first + BATCH).map((range) => hashOf([...range])));
        const differing = await ask("compare", { first, hashes });
        if (differing.length === 0) continue;
        const fetched = await ask(
          "fetch",
          differing.map((at) => ({ at, hashes: join(entriesAt(at).map(hashOf)) })),
        );
        // Each range is rebuilt in the provider's order, because the result must produce the same snapshot.
        for (const [i, at] of differing.entries()) {
          const own = entriesAt(at);
          ranges[at] = new Map(fetched[i]?.map((entry) => (typeof entry === "number" ? (own[entry] as Entry) : entry)));
        }
      }
    },
  },
});

/** FNV-1a. It runs for every write, so it must be cheap. */
function rangeOf(key: string): number {
  let sum = 0x811c9dc5;
  for (let i = 0; i < key.length; i++) sum = Math.imul(sum ^ key.charCodeAt(i), 0x01000193);
  return (sum >>> 8) % RANGES;
}

/** A short hash is enough: after a collision the result fails verification, and the member fetches the snapshot. */
function hashOf(value: unknown): string {
  return hash("sha256", JSON.stringify(value)).slice(0, 2 * HASH_BYTES);
}

function join(hashes: readonly string[]): Uint8Array {
  return Buffer.from(hashes.join(""), "hex");
}

function split(hashes: Uint8Array): string[] {
  const text = Buffer.from(hashes).toString("hex");
  return Array.from({ length: hashes.length / HASH_BYTES }, (_, i) =>
    text.slice(2 * HASH_BYTES * i, 2 * HASH_BYTES * (i + 1)),
  );
}
