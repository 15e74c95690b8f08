// The MessagePack tokens that mosaik writes and reads. They must never change, because logs and snapshots contain them.

/**
 * Determines where an encoded value may appear. Form 2 adds values such as NaN and `Set`. A log of format 1
 * must not contain it. Form 3 marks a `Buffer`, which the lower forms write as a `Uint8Array`.
 *
 * Otherwise a value has exactly one encoding. It is written in form 1 if that can hold it.
 */
export type ValueForm = 1 | 2 | 3;

/**
 * Limits of form 1. A value with more levels, or with more items on all levels together, is form 2, though the bytes
 * look the same.
 */
export const FORM_1 = { depthMax: 64, itemsMax: 128 * 1024 } as const;

/** Tokens that are a whole value, or that precede a number of fixed width. */
export const TOKEN = {
  null: 0xc0,
  false: 0xc2,
  true: 0xc3,
  float64: 0xcb,
  uint8: 0xcc,
  uint16: 0xcd,
  uint32: 0xce,
  uint64: 0xcf,
  int8: 0xd0,
  int16: 0xd1,
  int32: 0xd2,
  int64: 0xd3,
  fixext1: 0xd4,
  fixext8: 0xd7,
} as const;

/**
 * Extension types. A date is a fixext 8 that contains its milliseconds as a float. All others are a fixext 1, which
 * marks the value that follows it. The marker's byte is 0 unless noted below.
 */
export const EXTENSION = {
  /** `undefined`. With byte 1 it is a hole in an array (form 2). */
  undefined: 0,
  date: 1,
  /** Marks an array of alternating keys and values. */
  map: 2,
  /** Marks bytes that are the UTF-8 of a string with a byte order mark at its start. Form 2 if the string is a key. */
  text: 3,
  // The types below are form 2.
  /** Marks bytes that are the UTF-16 (little-endian) of a string with half a surrogate pair. */
  text16: 4,
  /** Marks an array of the items of a set. */
  set: 5,
  /**
   * Marks bytes that are an `ArrayBuffer` or a view other than `Uint8Array`. The marker's byte is the index of the
   * class in `VIEWS`. Numbers are little-endian.
   */
  view: 6,
  /**
   * Marks bytes that are the magnitude of a bigint of more than 64 bits, big-endian. The marker's byte is 1 if the
   * bigint is negative.
   */
  bigint: 7,
} as const;

/** The byte of the marker `EXTENSION.view` for a `Buffer` (form 3). It follows the last index of `VIEWS`. */
export const BUFFER_VIEW = 12;

/** The only bit pattern of NaN that is written and accepted. */
export const NAN_BITS = 0x7ff8000000000000n;

/**
 * How the length of a string, array, record or byte string is written. Lengths up to `short` are part of the token.
 * Longer ones follow the token `in1`, `in2` or `in4` in one, two or four bytes. 0 means that there is no such token.
 */
export interface LengthForms {
  readonly what: string;
  readonly token: number;
  readonly short: number;
  readonly in1: number;
  readonly in2: number;
  readonly in4: number;
}

export const TEXT: LengthForms = { what: "a string", token: 0xa0, short: 0x1f, in1: 0xd9, in2: 0xda, in4: 0xdb };
/** The token of a byte string never contains the length. */
export const BYTES: LengthForms = { what: "bytes", token: 0, short: -1, in1: 0xc4, in2: 0xc5, in4: 0xc6 };
export const ARRAY: LengthForms = { what: "an array", token: 0x90, short: 0x0f, in1: 0, in2: 0xdc, in4: 0xdd };
export const RECORD: LengthForms = { what: "an object", token: 0x80, short: 0x0f, in1: 0, in2: 0xde, in4: 0xdf };

/**
 * The byte order mark. Text decoders drop it at the start of a string, so such strings are marked (`EXTENSION.text`).
 */
export const BYTE_ORDER_MARK = 0xfeff;
/** For texts up to this length a loop over the characters is faster than a call into Node. */
export const SHORT_TEXT_LENGTH = 64;
