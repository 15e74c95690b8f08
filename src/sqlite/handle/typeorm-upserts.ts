/**
 * On SQLite, TypeORM derives generated ids from the last inserted id, and reloads the rows by them. If an upsert updates or skips a row, that id is
 * missing, or belongs to a different row. So an upsert gets a `RETURNING` clause, whose rows replace both steps.
 *
 * After an insert, TypeORM does the following without an `await` in between: it reads the result's `raw`, calls `createGeneratedMap` for each
 * entity, and, if there are columns to reload, calls `isReturningSqlSupported` to decide whether it must.
 */
import { quote } from "../sql/tokens.ts";
import { firstWordsOf } from "../text/index.ts";

type Row = Readonly<Record<string, unknown>>;

interface Column {
  readonly databaseName: string;
  readonly isGenerated: boolean;
  readonly generationStrategy?: string;
  setEntityValue(entity: object, value: unknown): void;
}
interface Metadata {
  readonly tablePath: string;
  getInsertionReturningColumns(): Column[];
}
export interface UpsertSource {
  readonly entityMetadatas: readonly Metadata[];
  readonly driver: {
    createGeneratedMap(metadata: Metadata, raw: unknown, index: number, count: number): object | undefined;
    isReturningSqlSupported(kind: string): boolean;
    prepareHydratedValue(value: unknown, column: Column): unknown;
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
  #skipsReload = false;

  constructor(source: UpsertSource) {
    this.#source = source;
    const { driver } = source;
    const { createGeneratedMap, isReturningSqlSupported } = driver;
    driver.createGeneratedMap = (metadata, raw, index, count) => {
      const rows = this.#rows;
      if (rows === undefined) return createGeneratedMap.call(driver, metadata, raw, index, count);
      const columns = metadata.getInsertionReturningColumns();
      // If the statement has skipped some rows, the others cannot be matched with their entities.
      const map = rows.length === count ? this.#hydrate(rows[index] as Row, columns) : undefined;
      if (index === count - 1) this.#skipsReload = columns.some(({ isGenerated }) => !isGenerated);
      return map;
    };
    driver.isReturningSqlSupported = (kind) => {
      const skipsReload = this.#skipsReload;
      this.#skipsReload = false;
      return skipsReload || isReturningSqlSupported.call(driver, kind);
    };
  }

  /** Runs a statement of a query builder. */
  async run(sql: string, send: (sql: string) => Promise<RunnerResult>): Promise<RunnerResult> {
    const columns = this.#returnedColumnsOf(sql);
    const id = columns.find(({ generationStrategy }) => generationStrategy === "increment");
    if (id === undefined) return this.#watchRaw(await send(sql), undefined);
    const names = new Set(columns.map(({ databaseName }) => quote(databaseName)));
    const result = await send(`${sql}\nRETURNING ${[...names].join(", ")}`);
    const rows = result.records;
    return this.#watchRaw(Object.assign(result, { raw: rows.at(-1)?.[id.databaseName] ?? 0, records: [] }), rows);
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
  #returnedColumnsOf(sql: string): Column[] {
    if (!sql.includes(" ON CONFLICT ") || sql.trimEnd().endsWith(";")) return [];
    const words = firstWordsOf(sql, Infinity);
    if (words[0] !== "insert" || !words.includes("values") || words.includes("returning")) return [];
    return this.#source.entityMetadatas
      .filter(({ tablePath }) => quote(tablePath).toLowerCase() === words[2])
      .flatMap((metadata) => metadata.getInsertionReturningColumns());
  }

  #hydrate(row: Row, columns: readonly Column[]): object {
    const map = {};
    for (const column of columns)
      column.setEntityValue(map, this.#source.driver.prepareHydratedValue(row[column.databaseName], column));
    return map;
  }
}
