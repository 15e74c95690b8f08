import { Buffer } from "node:buffer";
import { LIMITS } from "../../../../../src/env/index.ts";
import { STREAM_FRAME } from "../../../../../src/streams/index.ts";
import { ByteWriter, encodeFrame, FRAME_HEADER_BYTES, messagePack } from "../../../../../src/wire/index.ts";
import type { HostileLine } from "./line.ts";
import { noParcel, undecodable, valuesFrame } from "./words.ts";

/**
 * The frames that a hostile producer sends after it accepted a consumer. A script ends early if its link does.
 *
 * @param substream - the last substream of this consumer and stream, or a new one
 */
export type Script = (line: HostileLine, substream: string) => void | Promise<void>;

const MIB = 1024 * 1024;
/** The header of a large byte array in MessagePack. */
const BYTES_HEADER = 5;
/** The length before each value in a frame. */
const LENGTH_BYTES = 4;

/** Valid frames, although the sequence may leap, and then an end of some kind. */
const FAIR: Record<string, Script> = {
  silent: () => {},
  orderly: async (line, substream) => {
    const { random } = line;
    let next = random.pick([1, 1_000]);
    line.accept(substream, next);
    for (let i = random.between(1, 30); i > 0 && line.isOpen; i--) {
      const count = random.between(1, 6);
      line.values(next, line.parcels(count));
      next += count;
      await line.sleep(random.pick([0, 1, 50, 200]));
    }
    await line.part();
  },
  leaping: async (line, substream) => {
    const { random } = line;
    line.accept(substream, 1);
    let sequence = 1;
    for (let i = random.between(1, 6); i > 0 && line.isOpen; i--) {
      sequence += Math.floor((Number.MAX_SAFE_INTEGER - sequence) / random.pick([2, 3, 1_000_000]));
      line.values(sequence++, line.parcels(1));
      await line.sleep(random.pick([0, 30]));
    }
    line.values(Number.MAX_SAFE_INTEGER, line.parcels(1));
    await line.part();
  },
  flooding: async (line, substream) => {
    const { random } = line;
    line.accept(substream, 1);
    let next = 1;
    for (let i = random.pick([20, 200, 1_000]); i > 0 && line.isOpen; i--) {
      const count = random.between(1, 20);
      if (!line.values(next, line.parcels(count))) await line.drained();
      next += count;
    }
    await line.part();
  },
  large: async (line, substream) => {
    const { random } = line;
    line.accept(substream, 1);
    for (let next = 1; next <= 3 && line.isOpen; next++) {
      if (!line.values(next, [line.parcel(random.pick([100_000, MIB, 4 * MIB - 100]))])) await line.drained();
    }
    await line.part();
  },
  "of a later version": async (line, substream) => {
    const { random } = line;
    const accept = new ByteWriter(64).fixed(Buffer.from(substream, "hex")).varint(1);
    for (let i = random.between(1, 3); i > 0; i--)
      accept.varint(random.below(1_000)).bytes(random.bytes(random.below(20)));
    line.link.send(STREAM_FRAME.accept, accept.finish());
    for (let next = 1; next <= 5 && line.isOpen; next++) {
      line.link.send(random.between(STREAM_FRAME.skippable, 255), random.bytes(random.pick([0, 1, 5_000])));
      line.values(next, line.parcels(1));
    }
    await line.part();
  },
  parting: async (line, substream) => {
    line.accept(substream, 1);
    if (line.random.chance(1, 2)) line.values(1, line.parcels(2));
    await line.part();
  },
};

/** Frames that a consumer may accept or not. Its options decide, and the values that came over an earlier link. */
const DOUBTFUL: Record<string, Script> = {
  refusable: async (line, substream) => {
    const { random } = line;
    line.accept(substream, 1);
    for (let next = 1; next <= 20 && line.isOpen; next++) {
      line.values(next, [random.chance(1, 3) ? noParcel(random) : line.parcel()]);
      await line.sleep(random.pick([0, 20]));
    }
    await line.part();
  },
  "refusable by the thousand": async (line, substream) => {
    line.accept(substream, 1);
    const values = Array.from({ length: 3_000 }, () => noParcel(line.random));
    line.values(1, [...values, line.parcel()]);
    line.values(3_002, line.parcels(1));
    await line.part();
  },
  "makes no sense": (line, substream) => {
    line.accept(substream, 1);
    line.values(1, [...line.parcels(line.random.below(3)), undecodable(line.random)]);
  },
  "size limit": (line, substream) => {
    line.accept(substream, 1);
    const { streamValueBytesMax, streamFrameBytesMax } = LIMITS;
    const largest = messagePack.encode(new Uint8Array(streamValueBytesMax - BYTES_HEADER));
    const leftBytes = streamFrameBytesMax - valuesFrame(1, [largest]).length;
    line.values(1, [largest, messagePack.encode(new Uint8Array(leftBytes - LENGTH_BYTES - BYTES_HEADER))]);
  },
  "substream that goes back": async (line, substream) => {
    line.accept(substream, line.random.between(1, 4));
    line.values(4, line.parcels(3));
    await line.part();
  },
};

/** Frames after which every consumer must end the link. */
const BROKEN: Record<string, Script> = {
  "accepts twice": (line, substream) => {
    line.accept(substream, 1);
    if (line.random.chance(1, 2)) line.values(1, line.parcels(2));
    line.accept(line.random.chance(1, 2) ? substream : "11".repeat(16), line.random.between(1, 9));
  },
  "sends before it accepts": (line, substream) => {
    line.values(1, line.parcels(1));
    line.accept(substream, 1);
  },
  "goes back": async (line, substream) => {
    const { random } = line;
    line.accept(substream, random.between(1, 10));
    line.values(10, line.parcels(3));
    await line.sleep(random.pick([0, 10]));
    // Repeats earlier values, or goes back to the beginning.
    line.values(random.pick([0, 1, 10, 12]), line.parcels(random.between(1, 3)));
    line.values(13, line.parcels(2));
  },
  "leaps beyond all numbers": (line, substream) => {
    line.accept(substream, 1);
    line.values(Number.MAX_SAFE_INTEGER - line.random.below(2), line.parcels(4));
  },
  "has no values": (line, substream) => {
    line.accept(substream, 1);
    line.link.send(STREAM_FRAME.values, line.random.pick([new Uint8Array(0), Uint8Array.of(1), Uint8Array.of(0xff)]));
  },
  "lies about lengths": (line, substream) => {
    line.accept(substream, 1);
    const lie = line.random.pick([1, -1, 1_000, LIMITS.streamValueBytesMax, 0xffff_0000]);
    line.link.send(
      STREAM_FRAME.values,
      valuesFrame(1, line.parcels(1), ({ length }) => length + lie),
    );
  },
  "accepts wrongly": (line) => {
    const { random } = line;
    const substream = random.bytes(16);
    const odd = random.pick([[], [0], [1, 1], [0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f]]);
    line.link.send(STREAM_FRAME.accept, Uint8Array.from([...substream, ...odd]));
  },
  "is above the limit": (line, substream) => {
    line.accept(substream, 1);
    const bytes = LIMITS.streamFrameBytesMax + 1;
    if (line.random.chance(1, 2)) line.link.send(STREAM_FRAME.values, new Uint8Array(bytes));
    else line.connection.write(encodeFrame(STREAM_FRAME.values, new Uint8Array(bytes)).subarray(0, FRAME_HEADER_BYTES));
  },
  "speaks otherwise": (line, substream) => {
    const { random } = line;
    if (random.chance(1, 2)) line.accept(substream, 1);
    line.link.send(random.between(18, STREAM_FRAME.skippable - 1), random.bytes(random.pick([0, 1, 5_000])));
  },
};

export interface NamedScript {
  readonly name: string;
  readonly verdict: "fair" | "doubtful" | "broken";
  readonly run: Script;
}

function named(scripts: Record<string, Script>, standing: NamedScript["verdict"]): NamedScript[] {
  return Object.entries(scripts).map(([name, run]) => ({ name, verdict: standing, run }));
}

export const SCRIPTS: readonly NamedScript[] = [
  ...named(FAIR, "fair"),
  ...named(DOUBTFUL, "doubtful"),
  ...named(BROKEN, "broken"),
];
