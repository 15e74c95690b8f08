/**
 * Unpacking a million rows would block the host for a second. So large results cross from the thread in parts, which
 * the host reads one by one.
 */
import { types } from "node:util";
import { deserialize, serialize } from "node:v8";
import type { Rehearsed } from "../sql/commands.ts";
import type { Table, Tables, Value } from "../sql/outcome.ts";
import type { EngineReply } from "./messages.ts";

/** Reading so many values takes about 10 ms. */
export const PART_VALUES_MAX = 16_384;

export interface PackedReplies {
  /** The replies' tables have no rows if there are parts. */
  readonly replies: readonly EngineReply[];
  readonly parts: Uint8Array[];
}

/** Rows, each after the index of its table. */
type Part = (number | Value[])[];

/** Empties the tables if it moves their rows into parts. */
export function packReplies(replies: readonly EngineReply[]): PackedReplies {
  const tables = tablesIn(replies);
  const parts: Uint8Array[] = [];
  if (tables.reduce((sum, { rows, columns }) => sum + rows.length * columns.length, 0) <= PART_VALUES_MAX)
    return { replies, parts };
  const part: Part = [];
  let values = 0;
  for (const [index, { rows }] of tables.entries())
    for (const row of rows.splice(0)) {
      part.push(index, row);
      values += row.length + 1;
      if (values < PART_VALUES_MAX) continue;
      parts.push(serialize(part.splice(0)));
      values = 0;
    }
  parts.push(serialize(part));
  return { replies, parts };
}

/** Moves the rows of the first part back into their tables. */
export function unpackPart({ replies, parts }: PackedReplies): void {
  const tables = tablesIn(replies);
  const part: Part = deserialize(parts.shift() as Uint8Array);
  for (let at = 0; at < part.length; at += 2) {
    const row = part[at + 1] as Value[];
    // A blob would be a view of the whole part.
    for (let i = 0; i < row.length; i++)
      if (typeof row[i] === "object" && types.isUint8Array(row[i])) row[i] = new Uint8Array(row[i] as Uint8Array);
    (tables[part[at] as number] as Table).rows.push(row);
  }
}

function tablesIn(replies: readonly EngineReply[]): Table[] {
  return replies.flatMap((reply) => {
    const value = reply.type === "answer" ? reply.value : reply.type === "outcome" ? reply.outcome : undefined;
    const outcome = (value as Partial<Rehearsed> | undefined)?.outcome ?? value;
    return (outcome as Partial<Tables> | undefined)?.tables ?? [];
  });
}
