/** A group with a large state, and a distant member that copies it. */

import { SnapshotFetcher } from "../../../src/groups/catch-up/snapshot-fetcher.ts";
import type { PeerId } from "../../../src/identity/index.ts";
import { defineMachine, type Group } from "../../../src/index.ts";
import type { Sim, SimLinkOptions, SimNode } from "../../../src/sim/index.ts";
import { replacing } from "../sqlite/member-kit.ts";

const FILE_BYTES = 500_000;
const SNAPSHOT_EVERY_ENTRIES = 16;

export const Files = defineMachine("files", {
  state: (): { files: Uint8Array[] } => ({ files: [] }),
  commands: { add: (shelf, file: Uint8Array) => shelf.files.push(file) },
});

/** The chunks that have arrived at any member, including duplicates. */
export interface Traffic {
  bytes: number;
  lastSource: PeerId | undefined;
  readonly chunks: number[];
  /** The chunks that have arrived more than once. */
  readonly repeated: number;
}

export function withTraffic(run: (traffic: Traffic) => Promise<void>): Promise<void> {
  const traffic: Traffic = {
    bytes: 0,
    lastSource: undefined,
    chunks: [],
    get repeated() {
      return this.chunks.length - new Set(this.chunks).size;
    },
  };
  const count = (onChunk: SnapshotFetcher["onChunk"]): SnapshotFetcher["onChunk"] =>
    function (this: SnapshotFetcher, connection, frame) {
      // The fetcher of repairs gets each frame too.
      if (frame.data.length > 0 && this.isBusy) {
        traffic.bytes += frame.data.length;
        traffic.lastSource = connection.peer;
        traffic.chunks.push(frame.chunk);
      }
      onChunk.call(this, connection, frame);
    };
  return replacing(SnapshotFetcher.prototype, "onChunk", count, () => run(traffic));
}

export interface Shelf {
  readonly voters: readonly SimNode[];
  readonly far: SimNode;
  readonly writer: Group<typeof Files>;
  /** Writes enough small commands for a few snapshots. */
  compact(): Promise<void>;
  /** Lets `far` join. */
  join(role: "observer" | "learner"): Group<typeof Files>;
}

/** Three voters with this much state and a compacted log, and a node behind this link. */
export async function startShelf(sim: Sim, bytes: number, link: SimLinkOptions): Promise<Shelf> {
  const tuning = { snapshotEveryEntries: SNAPSHOT_EVERY_ENTRIES, spreadLeaders: false };
  const voters = [await sim.node("ada"), await sim.node("bob"), await sim.node("cyd")];
  const options = { machine: Files, expect: 3, maxVoters: 3, tuning };
  const [writer] = voters.map(({ network }) => network.groups.join("shelf", options)) as [Group<typeof Files>];
  await writer.when.online();
  for (let added = 0; added < bytes; added += FILE_BYTES) await writer.execute({ add: new Uint8Array(FILE_BYTES) });
  const compact = async (): Promise<void> => {
    for (let count = 0; count < 4 * SNAPSHOT_EVERY_ENTRIES; count++) {
      await writer.execute({ add: new Uint8Array(0) });
      await sim.sleep(20);
    }
  };
  await compact();
  const far = await sim.node("far");
  sim.link(far, voters, link);
  const join: Shelf["join"] = (role) =>
    far.network.groups.join("shelf", role === "learner" ? options : { machine: Files, leadership: "observer", tuning });
  return { voters, far, writer, compact, join };
}

/** Waits until this many bytes have arrived, and returns the time in milliseconds from the first chunk. */
export async function timeCopy(sim: Sim, { network }: SimNode, traffic: Traffic, bytes: number): Promise<number> {
  await sim.until(() => traffic.bytes > 0, { withinMs: 30_000 });
  const startMs = network.clock.nowMs();
  await sim.until(() => traffic.bytes >= bytes, { withinMs: 120_000 });
  return network.clock.nowMs() - startMs;
}
