import type { Key } from "../keys.ts";
import type { Lifetime } from "./lifetime-codec.ts";

/** An immutable entry. */
export interface StoredEntry {
  readonly key: Key;
  /**
   * The encoded value, one character per byte. A string uses less memory than a byte array, and much less than the
   * decoded value.
   */
  readonly value: string;
  /** The position at which the value was written. */
  readonly position: number;
  readonly lifetime: Lifetime | undefined;
  /** Orders the last uses of a cache's entries: see `useAt`. Other entries have none. Since version 4. */
  readonly usedAt?: number | undefined;
}
