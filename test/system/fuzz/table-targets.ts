// Derives fuzz targets from message tables, so a new row is fuzzed without an edit here.
import { ok } from "node:assert/strict";
import { ByteWriter, type Field, type MessageCodec } from "../../../src/wire/index.ts";
import type { FuzzRandom } from "./fuzz-random.ts";
import { type FuzzTarget, text } from "./target.ts";

/** Makes valid values for hand-written fields, by the name that was passed to `field.custom`. */
export type CustomValues = Readonly<Record<string, (chance: FuzzRandom) => unknown>>;

type Table = Readonly<Record<string, MessageCodec<unknown> | { readonly kind: number }>>;

const VALID_INPUTS_PER_ROW = 16;

/** One target for each row that has fields. */
export function rowTargets(prefix: string, table: Table): FuzzTarget[] {
  return rowsOf(table).map(([name, row]) => ({
    name: `${prefix}-${name}`,
    make: (chance) => validPayload(row, chance),
    decode: row.decode,
  }));
}

/** One target for a decoder of all rows. The first byte of an input is the frame's kind. */
export function tableTarget(
  name: string,
  table: Table,
  decode: (kind: number, payload: Uint8Array) => unknown,
  custom: CustomValues = {},
): FuzzTarget {
  const rows = rowsOf(table).map(([, row]) => row);
  return {
    name,
    validInputs: VALID_INPUTS_PER_ROW * rows.length,
    make: (chance, number) => {
      const row = rows[number % rows.length] as MessageCodec<unknown>;
      return Uint8Array.of(row.kind, ...validPayload(row, chance, custom));
    },
    decode: (bytes) => decode(bytes[0] ?? 0, bytes.subarray(1)),
  };
}

export function rowsOf(table: Table): (readonly [name: string, row: MessageCodec<unknown>])[] {
  return Object.entries(table).flatMap(([name, row]) => ("body" in row ? [[name, row] as const] : []));
}

/** Makes random valid bytes from the layout of a row. Only hand-written fields use their own encoder. */
export function validPayload(row: MessageCodec<unknown>, chance: FuzzRandom, custom: CustomValues = {}): Uint8Array {
  const writer = new ByteWriter();
  let hasEnded = false;
  const write = (field: Field<unknown>): unknown => {
    const { layout } = field;
    switch (layout.type) {
      case "byte":
        return writer.u8(chance.below(layout.max + 1));
      case "varint":
        return writer.varint(Math.min(layout.max, chance.number()));
      case "fixed":
        return writer.fixed(chance.bytes(layout.length));
      case "bytes":
        return writer.bytes(chance.bytes(chance.size(Math.min(layout.max, 300) + 1)));
      case "rest":
        return writer.fixed(chance.bytes(chance.size(Math.min(layout.max, 300) + 1)));
      case "text":
        // A letter has up to four bytes.
        return writer.text(text(chance, Math.min(Math.floor(layout.max / 4), 60)));
      case "list": {
        const count = chance.size(Math.min(layout.max, 10) + 1);
        writer.varint(count);
        return Array.from({ length: count }, () => write(layout.item));
      }
      case "optional":
        if (chance.isOneIn(2)) return writer.bool(false);
        writer.bool(true);
        return write(layout.inner);
      case "trailing":
        hasEnded ||= chance.isOneIn(2);
        return hasEnded || write(layout.inner);
      case "record":
        return Object.values(layout.fields).map(write);
      case "custom": {
        const make = custom[layout.name];
        ok(make, `the fuzzer needs a function that makes values for the custom field "${layout.name}"`);
        return field.write(writer, make(chance));
      }
    }
  };
  write(row.body);
  return writer.finish();
}
