import fc from "./property.ts";

const SURROGATES = { first: 0xd800, count: 0x800 };

/**
 * Any Unicode character, as the `unit` of `fc.string`. It has the same range as fast-check's `"binary"`, which takes a second in each process to
 * build a table of a million characters.
 */
export const codePoint: fc.Arbitrary<string> = fc.nat(0x10ffff - SURROGATES.count).map(
  (index) => String.fromCodePoint(index < SURROGATES.first ? index : index + SURROGATES.count),
  // With this inverse, fast-check also mixes in its dangerous strings, such as `__proto__`.
  (character) => {
    const [first, ...more] = typeof character === "string" ? character : [];
    const code = first?.codePointAt(0);
    if (code === undefined || more.length > 0) throw new TypeError("must be one character");
    return code < SURROGATES.first ? code : code - SURROGATES.count;
  },
);
