import { MosaikError, mosaikError } from "../env/index.ts";
import { ChunkedBytes, type HeldSnapshot, type SnapshotData } from "./chunked-bytes.ts";
import type { Snapshot, SnapshotHead, SnapshotPlace, SnapshotReader, SnapshotWriter, StoreOwner } from "./types.ts";

export function heldSnapshot({ data, ...place }: Snapshot): HeldSnapshot {
  return { ...place, data: ChunkedBytes.of(data) };
}

/** Writes a snapshot to memory, for stores that keep the data there anyway. */
export function memorySnapshotWriter(
  place: SnapshotPlace,
  end: {
    save(snapshot: HeldSnapshot): Promise<void>;
    install(snapshot: HeldSnapshot, whose?: StoreOwner): Promise<void>;
  },
  empty: SnapshotData = new ChunkedBytes(),
): SnapshotWriter {
  let gathered: SnapshotData | undefined = empty;
  const open = (): SnapshotData => {
    if (gathered === undefined) throw mosaikError("closed", "the snapshot's writer is closed");
    return gathered;
  };
  const finish = async (finishWith: (snapshot: HeldSnapshot) => Promise<void>): Promise<void> => {
    const data = open();
    gathered = undefined;
    try {
      await finishWith({ ...place, data });
    } catch (cause) {
      if (MosaikError.is(cause, "storage-full")) gathered = data;
      throw cause;
    }
  };
  return {
    write: async (chunk) => open().push(chunk),
    seal: async () => {
      open();
    },
    save: () => finish((snapshot) => end.save(snapshot)),
    install: (whose) => finish((snapshot) => end.install(snapshot, whose)),
    discard: async () => {
      gathered = undefined;
    },
  };
}

export function memorySnapshotReader(snapshot: HeldSnapshot): SnapshotReader {
  let data: ReturnType<SnapshotData["open"]> | undefined = snapshot.data.open();
  return {
    head: headOf(snapshot),
    read: async (from, length) => {
      if (data === undefined) throw mosaikError("closed", "the snapshot's reader is closed");
      return data.slice(from, from + length);
    },
    close: async () => {
      data = undefined;
    },
  };
}

export function headOf({ index, term, configuration, data }: HeldSnapshot): SnapshotHead {
  return { index, term, configuration, bytes: data.length };
}
