/** The experiments on values, calls and the definitions of functions. */
import { isDeepStrictEqual } from "node:util";
import { defineFunction } from "../../src/sqlite/sql/configure.ts";
import { offsetsIn, type Probe, type Search } from "./probe.ts";

/** How far each struct is searched. */
const BYTES = { value: 32, call: 32, function: 48 };
const BITS = Array.from({ length: 32 }, (_, i) => 2 ** i);
const BUCKET_COUNTS = Array.from({ length: 256 }, (_, i) => i + 1);
const CHAIN_LENGTH_MAX = 64;
/** SQLite uses the caller's bytes, instead of a copy. */
const STATIC = 0;
const UTF8 = 1;
/** `xFilter` in the public `sqlite3_module`. */
const MODULE_FILTER = 32;

export function findValue(probe: Probe, search: Search): void {
  const { box } = probe;
  const { c } = box;
  const data = box.put("more bytes than are bound");
  const statement = probe.prepare("SELECT ?, ?, 'literal', x'0102', zeroblob(3), 7, 0.5, NULL");
  c.sqlite3_bind_text(statement, 1, data, 11, STATIC);
  c.sqlite3_bind_blob(statement, 2, data, 13, STATIC);
  c.sqlite3_step(statement);
  const values = Array.from({ length: c.sqlite3_column_count(statement) }, (_, i): number =>
    c.sqlite3_column_value(statement, i),
  );
  const [text, blob] = values as [number, number];
  const offsets = offsetsIn(BYTES.value);
  search.find("VALUE.data", offsets, (keep) =>
    keep((offset) => probe.word(text + offset) === data && probe.word(blob + offset) === data),
  );
  search.find("VALUE.length", offsets, (keep) =>
    keep((offset) => probe.word(text + offset) === 11 && probe.word(blob + offset) === 13),
  );
  /** Whether exactly the values of the same type as `sample` have this bit. */
  const marks = (offset: number, bit: number, sample: number): boolean =>
    values.every((value) => {
      const isSameType = c.sqlite3_value_type(value) === c.sqlite3_value_type(sample);
      return ((probe.word(value + offset) & bit) !== 0) === isSameType;
    });
  const flags = search.find("VALUE.flags", offsets, (keep) =>
    keep((offset) => values.every((sample) => BITS.some((bit) => marks(offset, bit, sample)))),
  );
  search.find("VALUE.isText", BITS, (keep) => keep((bit) => marks(flags, bit, text)));
  search.find("VALUE.isBlob", BITS, (keep) => keep((bit) => marks(flags, bit, blob)));
}

export function findCall(probe: Probe, search: Search): void {
  const { box } = probe;
  const { c } = box;
  const data = box.put("result");
  let inspect = (_call: number): void => {};
  const run = box.pointerTo("viii", (call) => inspect(call));
  c.sqlite3_create_function_v2(probe.db, box.put("probe"), 0, UTF8, 0, run, 0, 0, 0);
  const duringCall = (sql: string, action: (call: number) => void): void => {
    inspect = action;
    probe.run(sql);
  };
  search.find("CALL.result", offsetsIn(BYTES.call), (keep) =>
    duringCall("SELECT probe()", (call) => {
      c.sqlite3_result_text(call, data, -1, STATIC);
      keep((offset) => probe.word(probe.word(call + offset) + search.get("VALUE.data")) === data);
    }),
  );
  const definitionOffset = search.find("CALL.function", offsetsIn(BYTES.call), (keep) =>
    duringCall("SELECT probe()", (call) =>
      keep((offset) => probe.holds(probe.word(call + offset), BYTES.function, run)),
    ),
  );
  const definitions: number[] = [];
  const record = (call: number): void => void definitions.push(probe.word(call + definitionOffset));
  duringCall("SELECT probe()", record);
  defineFunction(box, probe.db, "probe", 1, record);
  probe.run("SELECT probe(1)");
  const [older, newer] = definitions as [number, number];
  const offsets = offsetsIn(BYTES.function);
  search.find("FUNCTION.overload", offsets, (keep) =>
    keep((offset) => probe.word(newer + offset) === older && probe.word(older + offset) === 0),
  );
  search.find("FUNCTION.run", offsets, (keep) => {
    keep((offset) => probe.word(older + offset) === run);
    keep((offset) => probe.callsThrough(older + offset, "viii", "SELECT probe()", () => true));
  });
  search.find("FUNCTION.name", offsets, (keep) =>
    keep((offset) => definitions.every((at) => probe.textAt(at + offset) === "probe")),
  );
}

/** `PRAGMA function_list` walks the hash table, so the right values reproduce its rows in order. */
export function findBuiltInFunctions(probe: Probe, search: Search): void {
  const listed = probe.column("SELECT name FROM pragma_function_list WHERE builtin");
  const names = [...new Set(listed)];
  const nameOffset = search.get("FUNCTION.name");
  const nameOf = (definition: number): string => probe.textAt(definition + nameOffset);
  const addresses = probe.staticAddresses();
  const next = search.find("FUNCTION.next", offsetsIn(BYTES.function), (keep) => {
    const definitions = addresses.map((at) => at - nameOffset).filter((at) => names.includes(nameOf(at)));
    // Most functions are in the same bucket as the next one in the list.
    const linksToNext = (at: number, offset: number): boolean =>
      nameOf(probe.word(at + offset)) === names[names.indexOf(nameOf(at)) + 1];
    keep((offset) => definitions.filter((at) => linksToNext(at, offset)).length > names.length / 2);
  });
  const chain = (first: number, link: number): number[] => {
    const all: number[] = [];
    for (let at = first; at > 0 && all.length < CHAIN_LENGTH_MAX; at = probe.word(at + link)) all.push(at);
    return all;
  };
  // The pragma omits internal functions, and definitions without code.
  const namesIn = (bucket: number): string[] =>
    chain(probe.word(bucket), next)
      .filter((first) => names.includes(nameOf(first)))
      .flatMap((first) => chain(first, search.get("FUNCTION.overload")))
      .filter((at) => probe.word(at + search.get("FUNCTION.run")) !== 0)
      .map(nameOf);
  const namesInTable = (at: number, buckets: number): string[] =>
    offsetsIn(4 * buckets).flatMap((offset) => namesIn(at + offset));
  const table = search.find("FUNCTIONS.at", addresses, (keep) => {
    keep((at) => namesIn(at)[0] === listed[0]);
    keep((at) => isDeepStrictEqual(namesInTable(at, BUCKET_COUNTS.length).slice(0, listed.length), listed));
  });
  search.find("FUNCTIONS.buckets", BUCKET_COUNTS, (keep) => {
    keep((count) => namesIn(table + 4 * (count - 1)).at(-1) === listed.at(-1));
    keep((count) => isDeepStrictEqual(namesInTable(table, count), listed));
  });
}

export function findJsonEach(probe: Probe, search: Search): void {
  const { box } = probe;
  const moduleOf = (name: string): number => {
    // The program names the address of the table, whose first field is its module.
    const operand = probe.column(`EXPLAIN SELECT * FROM ${name}('[]')`, 5).find((one) => one.startsWith("vtab:"));
    if (operand === undefined) throw new Error(`EXPLAIN shows no address for ${name}`);
    return probe.word(Number.parseInt(operand.slice("vtab:".length), 16));
  };
  const module = moduleOf("json_each");
  const getsDocument = (_cursor: number, _plan: number, _planText: number, count: number, args: number): boolean =>
    count === 1 && box.text(box.c.sqlite3_value_text(probe.word(args))) === "[7]";
  search.find("JSON_EACH_FILTER_AT", [module + MODULE_FILTER], (keep) => {
    if (moduleOf("json_tree") !== module)
      throw new Error("json_tree has a separate module, which needs an address too");
    keep((at) => probe.staticAddresses().includes(at));
    for (const name of ["json_each", "json_tree"])
      keep((at) => probe.callsThrough(at, "iiiiii", `SELECT * FROM ${name}('[7]')`, getsDocument));
  });
}
