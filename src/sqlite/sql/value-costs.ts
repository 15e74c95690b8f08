/**
 * Estimates the time that SQLite's functions spend on large values, because a call is one step whatever its arguments
 * are. An estimate depends only on the values. It is in nanoseconds of a fast CPU and errs low, so that a statement
 * which takes a few seconds is not stopped.
 */
import { type CallObserver, dataOf, lengthOf, observeFunctions } from "./internals.ts";
import type { Sandbox } from "./sandbox.ts";

export const NS_PER_BYTE = { compare: 0.1, load: 0.2, scan: 0.5, convert: 1, search: 2 } as const;
const NS_PER_JSON_TOKEN = 23;
/** The tokens of a document are estimated from this many of its bytes. */
const SAMPLES = 48;
/** SQLite parses a document once if a statement uses it repeatedly. Shorter ones cost too little to matter. */
const RECENT_JSON = { count: 4, bytesMin: 128 };
const [COMMA, COLON, PERCENT, ASTERISK] = Buffer.from(",:%*");

const PARSING =
  /^(->>?|jsonb?(_(array_(insert|length)|error_position|extract|insert|patch|pretty|remove|replace|set|type|valid))?)$/;
const CONVERTING = /^(upper|lower|(un)?hex|quote|unistr(_quote)?|jsonb?_(array|object|quote))$/;
const COPYING = /^([lr]?trim|printf|format|concat(_ws)?)$/;
const COLLECTING = /^(group_concat|string_agg|jsonb?_group_(array|object))$/;

export class ValueCosts {
  readonly #box: Sandbox;
  /** The documents that the running statement has parsed last, newest first. */
  #recentJson: string[] = [];

  constructor(box: Sandbox) {
    this.#box = box;
    observeFunctions(box, (name) => {
      const costOf = this.#estimatorOf(name);
      if (costOf === undefined) return undefined;
      return (args, count, result) => {
        // The functions that FTS5 and R-tree call depend on what they have cached.
        if (count > 0 && box.budget.chargesValues) box.budget.chargeValues(costOf(args, count, result));
      };
    });
  }

  onStatement(): void {
    if (this.#recentJson.length > 0) this.#recentJson = [];
  }

  #estimatorOf(name: string): ((...call: Parameters<CallObserver>) => number) | undefined {
    const box = this.#box;
    const { compare, scan, convert, search } = NS_PER_BYTE;
    const first = (args: number): number => lengthOf(box, box.word(args));
    if (name === "json_each") return (args) => this.#costOfParsing(box.word(args));
    if (PARSING.test(name))
      return (args, _count, result) => this.#costOfDocument(box.word(args)) + convert * lengthOf(box, result, false);
    if (CONVERTING.test(name)) return (_args, _count, result) => convert * lengthOf(box, result);
    if (COPYING.test(name)) return (_args, _count, result) => compare * lengthOf(box, result);
    if (COLLECTING.test(name)) return (args, count) => compare * first(args + 4 * (count - 1)) + compare * first(args);
    if (name === "length") return (args) => scan * lengthOf(box, box.word(args), false);
    if (name.startsWith("substr")) return (_args, _count, result) => search * lengthOf(box, result, false);
    if (name === "replace") return (args) => search * first(args);
    if (name === "instr") return (args, _count, result) => search * (box.c.sqlite3_value_int(result) || first(args));
    if (name === "like" || name === "glob") return (args, _count, result) => this.#costOfMatching(args, result);
    return undefined;
  }

  /** A pattern with a fixed start, or a match, may have needed only a few bytes. */
  #costOfMatching(args: number, result: number): number {
    const box = this.#box;
    const pattern = box.word(args);
    const start = lengthOf(box, pattern, false) > 0 ? box.bytes[dataOf(box, pattern)] : undefined;
    const hasScanned = (start === PERCENT || start === ASTERISK) && box.c.sqlite3_value_int(result) === 0;
    return hasScanned ? NS_PER_BYTE.convert * lengthOf(box, box.word(args + 4), false) : 0;
  }

  #costOfDocument(value: number): number {
    const box = this.#box;
    const length = lengthOf(box, value, false);
    if (length < RECENT_JSON.bytesMin) return 0;
    const from = dataOf(box, value);
    const text = box.bytes.toString("latin1", from, from + length);
    const known = this.#recentJson.indexOf(text);
    if (known >= 0) this.#recentJson.splice(known, 1);
    if (this.#recentJson.unshift(text) > RECENT_JSON.count) this.#recentJson.pop();
    return known < 0 ? this.#costOfParsing(value) : NS_PER_BYTE.compare * length;
  }

  #costOfParsing(value: number): number {
    const box = this.#box;
    const length = lengthOf(box, value, false);
    if (length < RECENT_JSON.bytesMin) return 0;
    const from = dataOf(box, value);
    const { bytes } = box;
    let tokens = 0;
    for (let sample = 1; sample <= SAMPLES; sample++) {
      // Evenly spaced samples could all hit the same place in an array of similar objects.
      const byte = bytes[from + ((Math.imul(sample * sample, 0x9e3779b1) >>> 0) % length)];
      if (byte === COMMA || byte === COLON) tokens += length / SAMPLES;
    }
    return NS_PER_BYTE.scan * length + NS_PER_JSON_TOKEN * tokens;
  }
}
