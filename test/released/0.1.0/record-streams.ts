// node --import tsx test/released/0.1.0/record-streams.ts BUILD
// Records `streams.json` with a built checkout of 0.1.0. It never overwrites the recording.
import { writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { ACCEPTS, FIRST_SEQUENCE, OPENINGS, VALUES } from "./stream-samples.ts";

const build = resolve(process.argv[2] ?? "");
const load = (path: string): Promise<never> => import(pathToFileURL(join(build, "dist", path)).href) as Promise<never>;
// The released build has other names.
type Messages = typeof import("../../../src/streams/messages.ts");
type Values = typeof import("../../../src/streams/delivery/value-batch.ts");
const messages: Pick<Messages, "encodeAccept"> & { readonly encodeOpening: Messages["encodeHelloPayload"] } =
  await load("streams/messages.js");
const { ChunkWriter }: { readonly ChunkWriter: Values["ValueBatchWriter"] } = await load("streams/delivery/chunk.js");
const wire: typeof import("../../../src/wire/index.ts") = await load("wire/index.js");

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");
const written = <T>(samples: Readonly<Record<string, T>>, write: (sample: T) => Uint8Array): object =>
  Object.fromEntries(Object.entries(samples).map(([name, sample]) => [name, hex(write(sample))]));

const chunk = new ChunkWriter((bytes) => Buffer.alloc(bytes));
for (let i = 1; i < FIRST_SEQUENCE; i++) chunk.skip();
for (const value of VALUES) chunk.add(wire.inlineMessagePack.write, value);
const recorded = {
  openings: written(OPENINGS, messages.encodeOpening),
  accepts: written(ACCEPTS, messages.encodeAccept),
  values: hex(chunk.take(1)?.frame ?? new Uint8Array(0)),
};
await writeFile(join(import.meta.dirname, "streams.json"), `${JSON.stringify(recorded, undefined, 2)}\n`, {
  flag: "wx",
});
