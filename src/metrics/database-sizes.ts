/** How full a member's database is. */
export interface DatabaseSizes {
  /** The file without the pages that deletes have freed. */
  readonly usedBytes: number;
  /** The smallest `maxBytes` of the open handles. Undefined while there is none. */
  readonly maxBytes: number | undefined;
  /** What the file may use of its volume. Undefined in memory, and until it is known. */
  readonly spaceBytes: number | undefined;
}

/**
 * The property of a member that has its `DatabaseSizes`. A global symbol, because the database may come from another
 * copy of the package.
 */
export const DATABASE_SIZES = Symbol.for("mosaik.database-sizes/1");
