// An LMDB backend. It requires the `lmdb` package: npm install lmdb
import { open } from "lmdb";
import type { KeyValueDatabase } from "mosaik/stores";

export function lmdbDatabase(path: string): KeyValueDatabase {
  // Without `overlappingSync: false`, a transaction resolves before it is synced, so a power failure could lose acknowledged writes.
  const database = open<Buffer, string>({ path, encoding: "binary", overlappingSync: false });
  return {
    get: (key) => database.get(key),
    transaction: async (work) => {
      // Unlike `transaction`, `childTransaction` rolls back all changes if `work` throws.
      await database.childTransaction(() =>
        work({
          put: (key, value) => void database.put(key, Buffer.from(value)),
          remove: (from, to) => {
            for (const key of [...database.getKeys({ start: from, end: to })]) database.remove(key);
          },
        }),
      );
    },
  };
}
