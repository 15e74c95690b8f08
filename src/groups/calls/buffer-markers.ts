// A command is encoded when it is passed, which may be before this member knows the group's log format. So it always
// marks its buffers, and drops the markers when it is sent to a group that has not agreed on them.
import { type ByteReader, type ByteWriter, inlineMessagePack, type ValueForm } from "../../wire/index.ts";
import { type EncodedBatch, encodeBatch, readCommands } from "../log/batch-codec.ts";
import { isKeyed, readKeyHead } from "../machine/key-head.ts";
import { isFiring, readFiringHead } from "../machine/timer-firing.ts";

interface SplitCommand {
  /** The key or the timer before the value, if any. */
  readonly head: Uint8Array;
  readonly value: unknown;
}

/** For a batch in form 3, returns a function that returns it without the markers while the group has a lower form. */
export function readableBatchOf(
  marked: EncodedBatch,
  group: { readonly agreedForm: ValueForm | undefined },
): () => EncodedBatch {
  let unmarked: EncodedBatch | undefined;
  return () => {
    if (group.agreedForm === undefined || group.agreedForm >= marked.form) return marked;
    // The caller's values are not encoded again, because they may have changed, and a schema must run only once.
    unmarked ??= encodeBatch(readCommands(marked, readSplit, marked.form), writeSplit, 2) as EncodedBatch;
    return unmarked;
  };
}

function readSplit(reader: ByteReader, bytes: number): SplitCommand {
  const { source, position: start } = reader;
  if (isKeyed(source, start, bytes)) readKeyHead(reader);
  else if (isFiring(source, start, bytes)) readFiringHead(reader);
  const head = source.subarray(start, reader.position);
  return { head, value: inlineMessagePack.read(reader, bytes - head.length) };
}

function writeSplit(writer: ByteWriter, { head, value }: SplitCommand): void {
  inlineMessagePack.write(writer.fixed(head), value);
}
