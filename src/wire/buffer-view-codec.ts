import { Buffer } from "node:buffer";
import { types } from "node:util";

/** An `ArrayBuffer` or a view of one. This file converts them to and from portable bytes. */
export type View = ArrayBuffer | ArrayBufferView;
type Floats = Float32Array | Float64Array;

/**
 * The classes that a marker `EXTENSION.view` can name, each with the width of its elements and a function that makes
 * one. The marker's byte is the index in this list, so the order never changes. `Uint8Array` is missing because it
 * needs no marker.
 */
const VIEWS: readonly (readonly [name: string, width: 1 | 2 | 4 | 8, make: (buffer: ArrayBuffer) => View])[] = [
  ["ArrayBuffer", 1, (buffer) => buffer],
  ["Int8Array", 1, (buffer) => new Int8Array(buffer)],
  ["Uint8ClampedArray", 1, (buffer) => new Uint8ClampedArray(buffer)],
  ["Int16Array", 2, (buffer) => new Int16Array(buffer)],
  ["Uint16Array", 2, (buffer) => new Uint16Array(buffer)],
  ["Int32Array", 4, (buffer) => new Int32Array(buffer)],
  ["Uint32Array", 4, (buffer) => new Uint32Array(buffer)],
  ["Float32Array", 4, (buffer) => new Float32Array(buffer)],
  ["Float64Array", 8, (buffer) => new Float64Array(buffer)],
  ["BigInt64Array", 8, (buffer) => new BigInt64Array(buffer)],
  ["BigUint64Array", 8, (buffer) => new BigUint64Array(buffer)],
  ["DataView", 1, (buffer) => new DataView(buffer)],
];

const IS_LITTLE_ENDIAN = new Uint8Array(Uint16Array.of(1).buffer)[0] === 1;

/** The index of the view's class in `VIEWS`. Negative for a class that some supported versions of Node lack. */
export function kindOfView(view: object): number {
  const name: unknown = Reflect.get(view, Symbol.toStringTag);
  return VIEWS.findIndex(([known]) => known === name);
}

/**
 * Returns the encoded bytes of a view, which are the same on every platform. The result may share the view's buffer.
 */
export function bytesOfView(view: View): Uint8Array {
  if (!ArrayBuffer.isView(view)) return new Uint8Array(view);
  const bytes = new Uint8Array(view.buffer, view.byteOffset, view.byteLength);
  const [, width] = VIEWS[kindOfView(view)] ?? ["", 1];
  const isUneven = isFloats(view) && hasNaN(view);
  if (!isUneven && (IS_LITTLE_ENDIAN || width === 1)) return bytes;
  const copy = bytes.slice();
  if (isUneven) unifyNaNs(width === 4 ? new Float32Array(copy.buffer) : new Float64Array(copy.buffer));
  return toLittleEndian(copy, width);
}

/**
 * Creates a view from its encoded bytes.
 *
 * @param bytes - must not share their buffer
 * @returns undefined for bytes that `bytesOfView` never writes
 */
export function viewOfBytes(kind: number, bytes: Uint8Array<ArrayBuffer>): View | undefined {
  const [, width, make] = VIEWS[kind] ?? [];
  if (width === undefined || make === undefined || bytes.length % width !== 0) return undefined;
  const view = make(toLittleEndian(bytes, width).buffer);
  return isFloats(view) && hasNaN(view) && unifyNaNs(view) ? undefined : view;
}

function isFloats(view: View): view is Floats {
  return types.isFloat64Array(view) || types.isFloat32Array(view);
}

function hasNaN(floats: Floats): boolean {
  for (let at = 0; at < floats.length; at++) if (Number.isNaN(floats[at])) return true;
  return false;
}

/**
 * Replaces every NaN with the canonical bit pattern. NaN has many patterns, and which one a calculation produces
 * depends on the CPU.
 *
 * @returns true if any NaN had a different pattern
 */
function unifyNaNs(floats: Floats): boolean {
  const bytes = Buffer.from(floats.buffer as ArrayBuffer);
  const before = Buffer.from(bytes);
  for (let at = 0; at < floats.length; at++) if (Number.isNaN(floats[at])) floats[at] = Number.NaN;
  return !bytes.equals(before);
}

/** Converts between the host's byte order and little-endian, in both directions. */
function toLittleEndian(bytes: Uint8Array<ArrayBuffer>, width: 1 | 2 | 4 | 8): Uint8Array<ArrayBuffer> {
  if (IS_LITTLE_ENDIAN || width === 1) return bytes;
  const buffer = Buffer.from(bytes.buffer);
  if (width === 2) buffer.swap16();
  else if (width === 4) buffer.swap32();
  else buffer.swap64();
  return bytes;
}
