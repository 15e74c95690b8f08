/** Reads the columns and keys of a table. All names are in lower case. */
import type { SqlConnection } from "./connection.ts";
import { foldCase, quote } from "./tokens.ts";

type Schema = "main" | "temp";

export interface Column {
  readonly name: string;
  readonly type: string;
  /** Its place in the primary key, from 1, or else 0. */
  readonly keyPosition: number;
  readonly isGenerated: boolean;
}

export interface ForeignKey {
  readonly child: string;
  readonly from: string[];
  readonly parent: string;
  /** Empty if the key names no columns, and so refers to the primary key. */
  readonly to: string[];
}

export function columnsOf(db: SqlConnection, table: string, schema: Schema = "main"): Column[] {
  return db.own(`PRAGMA ${schema}.table_xinfo(${quote(table)})`).map(([, name, type, , , keyPosition, hidden]) => ({
    name: foldCase(name as string),
    type: foldCase(type as string),
    keyPosition: keyPosition as number,
    isGenerated: hidden !== 0,
  }));
}

export function primaryKeyOf(columns: readonly Column[]): Column[] {
  return columns.filter(({ keyPosition }) => keyPosition > 0).sort((a, b) => a.keyPosition - b.keyPosition);
}

/** Describes the indexes behind `PRIMARY KEY` or `UNIQUE`, with their columns, orders and collations. */
export function constraintIndexesOf(db: SqlConnection, table: string, origin: "pk" | "u", schema: Schema): string[] {
  const describe = (name: string): string => {
    const keys = db.own(`PRAGMA ${schema}.index_xinfo(${quote(name)})`).filter(([, , , , , isKey]) => isKey === 1);
    return foldCase(JSON.stringify([name, keys]));
  };
  const indexes = db.own(`PRAGMA ${schema}.index_list(${quote(table)})`);
  return indexes.flatMap(([, name, , from]) => (from === origin ? [describe(name as string)] : [])).sort();
}

export function foreignKeysOf(db: SqlConnection, child: string): ForeignKey[] {
  const keys: ForeignKey[] = [];
  for (const [, position, parent, from, to] of db.own(`PRAGMA main.foreign_key_list(${quote(child)})`)) {
    if (position === 0) keys.push({ child, from: [], parent: foldCase(parent as string), to: [] });
    keys.at(-1)?.from.push(foldCase(from as string));
    if (to !== null) keys.at(-1)?.to.push(foldCase(to as string));
  }
  return keys;
}
