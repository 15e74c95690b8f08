import type { Key } from "../keys.ts";
import type { Operation } from "../state/index.ts";

const PIECE_OPERATIONS_MAX = 1_024;
const PIECE_BYTES_MAX = 256 * 1_024;
/** An upper bound for the codes, lengths and numbers of an operation. */
const OPERATION_BYTES = 32;

/**
 * Splits operations that the library batches into commands of bounded count and size. An operation above the size gets
 * its own command.
 */
export function* piecesOf<O extends Operation & { readonly key?: Key; readonly value?: string }>(
  operations: Iterable<O>,
): Generator<readonly O[], undefined, void> {
  let piece: O[] = [];
  let bytes = 0;
  for (const operation of operations) {
    const { collection, key = "", value = "" } = operation;
    const own = OPERATION_BYTES + Buffer.byteLength(collection) + Buffer.byteLength(`${key}`) + value.length;
    if (piece.length === PIECE_OPERATIONS_MAX || (piece.length > 0 && bytes + own > PIECE_BYTES_MAX)) {
      yield piece;
      piece = [];
      bytes = 0;
    }
    piece.push(operation);
    bytes += own;
  }
  if (piece.length > 0) yield piece;
  return undefined;
}
