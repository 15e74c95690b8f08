/**
 * On SQLite, TypeORM derives an increment from the last inserted id, generates a UUID itself, and reloads the rows by
 * these ids. If an upsert updates or skips a row, its id is then missing, was never stored, or belongs to a different
 * row. So an upsert gets a `RETURNING` clause, whose rows replace all of these steps.
 *
 * After an insert, TypeORM does the following without an `await` in between. For each entity, it reads the result's
 * `raw`, calls `createGeneratedMap`, merges its own UUIDs into that map, and merges the map into the entity. If there
 * are columns to reload, it then calls `isReturningSqlSupported` to decide whether it must.
 */
import { quote } from "../sql/tokens.ts";
import { firstWordsOf } from "../text/index.ts";

type Row = Readonly<Record<string, unknown>>;

interface Column {
  readonly databaseName: string;
  readonly isGenerated: boolean;
  readonly isPrimary: boolean;
  readonly generationStrategy?: string;
  setEntityValue(entity: object, value: unknown): void;
}
interface Metadata {
  readonly tablePath: string;
  readonly primaryColumns: readonly Column[];
  getInsertionReturningColumns(): Column[];
}
export interface UpsertSource {
  readonly entityMetadatas: readonly Metadata[];
  readonly driver: {
    createGeneratedMap(metadata: Metadata, raw: unknown, index: number, count: number): object | undefined;
    isReturningSqlSupported(kind: string): boolean;
    prepareHydratedValue(value: unknown, column: Column): unknown;
    /** Exists in the versions that have `jsonb` columns. */
    wrapWithJsonFunction?(sql: string, column: Column): string;
  };
}
export interface RunnerResult {
  raw: unknown;
  records: Row[];
}

export class Upserts {
  readonly #source: UpsertSource;
  /** The rows of the insert that TypeORM is processing, if that is an upsert. */
  #rows: readonly Row[] | undefined;
  /** The map that was just created from them. */
  #map: object | undefined;
  #skipsReload = false;

  constructor(source: UpsertSource) {
    this.#source = source;
    const { driver } = source;
    const { createGeneratedMap, isReturningSqlSupported } = driver;
    driver.createGeneratedMap = (metadata, raw, index, count) => {
      const rows = this.#rows;
      if (rows === undefined) return createGeneratedMap.call(driver, metadata, raw, index, count);
      const columns = metadata.getInsertionReturningColumns();
      // TypeORM can reload a single skipped row by a key that the application has provided.
      if (rows.length < count && count === 1 && !columns.some((one) => one.isGenerated || one.isPrimary))
        return undefined;
      if (index === count - 1) this.#skipsReload = columns.some(({ isGenerated }) => !isGenerated);
      // If the statement has skipped some rows, the others cannot be matched with their entities.
      this.#map = rows.length === count ? this.#hydrate(rows[index] as Row, returnedColumnsOf(metadata)) : {};
      return this.#map;
    };
    driver.isReturningSqlSupported = (kind) => {
      const skipsReload = this.#skipsReload;
      this.#skipsReload = false;
      return skipsReload || isReturningSqlSupported.call(driver, kind);
    };
  }

  /** Keeps TypeORM's own UUIDs out of the maps of an upsert. */
  watchMerges(manager: Record<string, (...args: unknown[]) => unknown>): void {
    const { merge } = manager;
    manager["merge"] = (target, into, ...sources) => {
      const map = this.#map;
      this.#map = undefined;
      return map !== undefined && into === map ? map : merge?.call(manager, target, into, ...sources);
    };
  }

  /** Runs a statement of a query builder. */
  async run(sql: string, send: (sql: string) => Promise<RunnerResult>): Promise<RunnerResult> {
    const columns = this.#columnsOf(sql);
    if (columns.length === 0) return this.#watchRaw(await send(sql), undefined);
    const selected = new Set(columns.map((column) => this.#select(column)));
    const result = await send(`${sql}\nRETURNING ${[...selected].join(", ")}`);
    const rows = result.records;
    const id = columns.find(({ generationStrategy }) => generationStrategy === "increment");
    if (id !== undefined) result.raw = rows.at(-1)?.[id.databaseName] ?? 0;
    return this.#watchRaw(Object.assign(result, { records: [] }), rows);
  }

  #select(column: Column): string {
    const name = quote(column.databaseName);
    return `${this.#source.driver.wrapWithJsonFunction?.(name, column) ?? name} AS ${name}`;
  }

  #watchRaw(result: RunnerResult, rows: readonly Row[] | undefined): RunnerResult {
    let { raw } = result;
    return Object.defineProperty(result, "raw", {
      get: () => {
        this.#rows = rows;
        return raw;
      },
      set: (value: unknown) => {
        raw = value;
      },
    });
  }

  /** Empty unless the statement is an upsert of entities. With inheritance, several entities share a table. */
  #columnsOf(sql: string): Column[] {
    if (!sql.includes(" ON CONFLICT ") || sql.trimEnd().endsWith(";")) return [];
    const words = firstWordsOf(sql, Infinity);
    const start = words[0] === "with" ? words.indexOf("insert") : 0;
    if (words[start] !== "insert" || !words.includes("values") || words.includes("returning")) return [];
    return this.#source.entityMetadatas
      .filter(({ tablePath }) => quote(tablePath).toLowerCase() === words[start + 2])
      .flatMap(returnedColumnsOf);
  }

  #hydrate(row: Row, columns: readonly Column[]): object {
    const map = {};
    for (const column of columns)
      column.setEntityValue(map, this.#source.driver.prepareHydratedValue(row[column.databaseName], column));
    return map;
  }
}

/** The columns that TypeORM would generate or reload. A reload includes the key. */
function returnedColumnsOf(metadata: Metadata): Column[] {
  const columns = metadata.getInsertionReturningColumns();
  return columns.every(({ isGenerated }) => isGenerated) ? columns : [...metadata.primaryColumns, ...columns];
}
